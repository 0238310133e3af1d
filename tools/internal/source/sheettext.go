package source

import (
	"strconv"
	"strings"
)

// sheetDigitsMax is how many digits a spreadsheet shows of a number.
const sheetDigitsMax = 11

// SheetText writes a name so that a spreadsheet takes it for text, with an apostrophe in front. Else
// it would calculate what begins like a formula, and round or shorten what looks like a number. A name
// that [fromSheetText] would change gets one more apostrophe.
func SheetText(name string) string {
	if changedBySheets(strings.TrimLeft(name, "'")) {
		return "'" + name
	}
	return name
}

// fromSheetText takes back what [SheetText] has done.
func fromSheetText(text string) string {
	if name, found := strings.CutPrefix(text, "'"); found && changedBySheets(strings.TrimLeft(name, "'")) {
		return name
	}
	return text
}

func changedBySheets(name string) bool {
	if name == "" || strings.ContainsRune("=+-@", rune(name[0])) {
		return name != ""
	}
	if n, err := strconv.Atoi(name); err == nil && strconv.Itoa(n) == name && len(name) <= sheetDigitsMax {
		return false
	}
	_, err := strconv.ParseFloat(name, 64)
	return err == nil
}
