package encode

import (
	"strconv"

	"headcount/internal/csvsafe"
	"headcount/internal/listing"
)

// csvHeader begins with a byte order mark, without which Excel does not read UTF-8.
const csvHeader = "\uFEFFtitle,usersCount,change,expiring,note\r\n"

// CSV returns a page as a file for spreadsheets (RFC 4180). A figure that is not known is an empty cell.
func CSV(page listing.Page) []byte {
	file, end := []byte(csvHeader), ",\r\n"
	if page.ChangeIsSinceLateTick() {
		end = ",change since a late tick\r\n"
	}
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
