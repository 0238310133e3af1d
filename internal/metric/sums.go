package metric

import (
	"strconv"
	"strings"
)

// Sums reads a reply to GET /metrics, and adds up the series of each name, whatever their labels.
func Sums(exposition []byte) map[string]float64 {
	sums := map[string]float64{}
	for line := range strings.Lines(string(exposition)) {
		line = strings.TrimSpace(line)
		name := strings.IndexAny(line, "{ ")
		if value, err := strconv.ParseFloat(line[strings.LastIndexByte(line, ' ')+1:], 64); err == nil && name > 0 && line[0] != '#' {
			sums[line[:name]] += value
		}
	}
	return sums
}
