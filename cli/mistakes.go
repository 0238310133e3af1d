package cli

import (
	"fmt"
	"strings"
	"time"

	"headcount/internal/config"
)

// likelyMistakes returns a warning for each valid value that was probably meant otherwise.
func likelyMistakes(c *config.Config) (warnings []string) {
	type path struct{ key, value string }
	paths := []path{{"backup.to", c.Backup.To}}
	for _, n := range c.Nodes {
		paths = append(paths, path{"the data directory of " + n.ID, n.Data})
	}
	for _, p := range paths {
		if strings.HasPrefix(p.value, "~") || strings.Contains(p.value, "$") {
			warnings = append(warnings, fmt.Sprintf("%s is %q, which is taken literally, because neither ~ nor variables are expanded: write the full path", p.key, p.value))
		}
	}
	for _, length := range []struct {
		key   string
		value time.Duration
	}{
		{"postgres.retention", c.Postgres.Retention},
		{"changes.keep", c.Changes.Keep},
		{"cluster.purge_within", c.Cluster.PurgeWithin},
		{"write.default_lifetime", c.Write.DefaultLifetime},
		{"write.lifetime_max", c.Write.LifetimeMax},
	} {
		const monthsMax = 36
		if minutes := int(length.value / time.Minute); length.value%time.Minute == 0 && 0 < minutes && minutes <= monthsMax {
			warnings = append(warnings, fmt.Sprintf("%s is %dm, and m means minutes: for months, write %dd", length.key, minutes, 30*minutes))
		}
	}
	return warnings
}
