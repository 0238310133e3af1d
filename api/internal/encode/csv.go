package encode

import (
	"strconv"
	"time"

	"headcount/internal/csvsafe"
	"headcount/internal/listing"
)

// csvHeader begins with a byte order mark, without which Excel does not read UTF-8.
const csvHeader = "\uFEFFtitle,usersCount,change,expiring,note\r\n"

// CSV returns a page as a file for spreadsheets (RFC 4180). A figure that is not known is an empty cell.
func CSV(page listing.Page) []byte {
	file, end := []byte(csvHeader), ","+noteOf(page)+"\r\n"
	for _, row := range page.Rows {
		file = append(Number(csvsafe.AppendCell(file, row.Title), ",", row.UsersCount), ',')
		if len(page.Ticks) > 0 {
			file = strconv.AppendInt(file, row.Change, 10)
		}
		if file = append(file, ','); page.Detail != listing.Counts {
			file = strconv.AppendInt(file, row.Expiring, 10)
		}
		file = append(file, end...)
	}
	return file
}

// noteOf says which tick the changes refer to, unless that is the last one and was on time.
func noteOf(page listing.Page) string {
	switch late := page.ChangeIsSinceLateTick(); {
	case page.Since != 0 && late:
		return "change since the late tick of " + rfc3339(page.Since)
	case page.Since != 0:
		return "change since " + rfc3339(page.Since)
	case late:
		return "change since a late tick"
	}
	return ""
}

func rfc3339(at int64) string { return time.Unix(at, 0).UTC().Format(time.RFC3339) }
