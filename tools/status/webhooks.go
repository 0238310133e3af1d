package status

import (
	"fmt"
	"io"

	"headcount/client"
	"headcount/internal/finding"
	"headcount/tools/display"
)

// writeWebhooks writes a line for each webhook that a node sends.
func writeWebhooks(out io.Writer, nodes []client.NodeStatus) {
	for _, n := range nodes {
		for _, hook := range n.Webhooks {
			state := hook.State
			if state == "waiting" {
				state += " for PostgreSQL"
			}
			if hook.LagSeconds > 0 {
				state += ", " + finding.Roughly(hook.LagSeconds) + " behind"
			}
			fmt.Fprintf(out, "webhook %s: %s; %s has delivered %s since its start", hook.Name, state, n.ID, display.Counted(hook.Events, "event"))
			if hook.DeliveredAt != 0 {
				fmt.Fprint(out, ", the last at ", timeOrNever(hook.DeliveredAt))
			}
			fmt.Fprintln(out)
		}
	}
}
