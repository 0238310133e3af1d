package config

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// SplitAt says when a shard splits. A bound of 0 is disabled.
type SplitAt struct {
	Bytes int64 // of its memberships
	Rate  int64 // writes per second
	Auto  bool  // when that is a gain, in place of the bounds

	// Unstated says that the file leaves the key out. A cluster that has the default of an earlier release then keeps it.
	Unstated bool
}

// The lowest bounds. A split cannot be taken back, so a forgotten unit must not pass.
const (
	splitBytesMin = 1 * mib
	splitRateMin  = 1000
)

func parseSplitAt(node *yaml.Node) (at SplitAt, _ error) {
	if auto := strings.EqualFold(node.Value, "auto"); auto || isOff(node) {
		return SplitAt{Auto: auto}, nil
	}
	for part := range strings.SplitSeq(node.Value, ",") {
		part = strings.TrimSpace(part)
		number, isRate := strings.CutSuffix(part, "/s")
		if rate, err := strconv.ParseInt(number, 10, 64); isRate && err == nil && rate >= splitRateMin && at.Rate == 0 {
			at.Rate = rate
		} else if bytes, err := parseBytes(part); err == nil && bytes >= splitBytesMin && at.Bytes == 0 {
			at.Bytes = bytes
		} else {
			return at, fmt.Errorf("is %s: write auto, a size of at least %s, a rate of at least %d/s, both with a comma between them, or off",
				kindOf(node), formatBytes(splitBytesMin), splitRateMin)
		}
	}
	return at, nil
}

// String formats the setting as cluster.yml takes it.
func (at SplitAt) String() string {
	if at.Auto {
		return "auto"
	}
	var parts []string
	if at.Bytes > 0 {
		parts = append(parts, formatBytes(at.Bytes))
	}
	if at.Rate > 0 {
		parts = append(parts, fmt.Sprint(at.Rate, "/s"))
	}
	return cmp.Or(strings.Join(parts, ", "), "off")
}
