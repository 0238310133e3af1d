package parts

import (
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

// marker matches the files and folders that are written beside the data, and never hold records.
var marker = regexp.MustCompile(`^(_SUCCESS|_(common_)?metadata|_(started|committed)_\w+|.*\.crc|.*_\$folder\$|` +
	`~\$.*\.xls[xm]|__MACOSX|\._.*|\.DS_Store|Thumbs\.db|desktop\.ini|` +
	`.*\.(csv|txt)\.metadata|[[:xdigit:]]{8}-[[:xdigit:]-]{27}(\.metadata|-manifest\.csv))$`) // Athena's, after a query's ID

func isMarker(name string) bool { return marker.MatchString(name) }

// isUnfinished reports whether a name belongs to a file that a job or a copy is writing, or has left behind.
func isUnfinished(name string) bool {
	return name == "_temporary" || strings.HasPrefix(name, "_tmp.") || strings.HasSuffix(name, "._COPYING_") ||
		strings.HasPrefix(name, "__magic") // Hadoop's committer for S3
}

// isHidden reports whether Spark would not read what has this name, or whether it is an editor's earlier version of a file.
func isHidden(name string) bool {
	isPartition := strings.Contains(name, "=")
	isBackup := strings.HasSuffix(name, "~") || strings.HasPrefix(name, "#") && strings.HasSuffix(name, "#")
	return strings.HasPrefix(name, ".") || (strings.HasPrefix(name, "_") || isBackup) && !isPartition || isUnfinished(name)
}

// tableKind returns the table format that a name is typical of, or "". Only its log says which files are current.
func tableKind(name string) string {
	switch {
	case name == "_delta_log":
		return "Delta Lake"
	case name == ".hoodie":
		return "Hudi"
	case strings.HasSuffix(name, ".metadata.json"):
		return "Iceberg"
	}
	return ""
}

// isOrdinary reports whether what has this name is read like any other file or folder.
func isOrdinary(name string) bool { return tableKind(name) == "" && !isMarker(name) && !isHidden(name) }

// Partition is a column whose value, for all files in a folder, is in the folder's name: segment=sports.
type Partition struct {
	Column string
	Value  string // "": null
}

// partitionsOf returns the partitions that the folders in a file's path name.
func partitionsOf(path string) (found []Partition) {
	folders := strings.Split(path, "/")
	for _, folder := range folders[:len(folders)-1] {
		column, value, ok := strings.Cut(folder, "=")
		if value == "__HIVE_DEFAULT_PARTITION__" {
			value = ""
		}
		if ok && column != "" {
			found = append(found, Partition{unescape(column), unescape(value)})
		}
	}
	return found
}

var escape = regexp.MustCompile(`%[[:xdigit:]]{2}`)

// unescape leaves a percent sign that begins no escape as it is, as Hive does.
func unescape(text string) string {
	return escape.ReplaceAllStringFunc(text, func(escaped string) string {
		plain, _ := url.PathUnescape(escaped) // it is well-formed
		return plain
	})
}

// shown quotes a name that would garble a terminal.
func shown(name string) string {
	if strings.ContainsFunc(name, func(r rune) bool { return !strconv.IsGraphic(r) }) {
		return strconv.Quote(name)
	}
	return name
}
