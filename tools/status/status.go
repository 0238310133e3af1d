// Package status writes what a node reports about its cluster, for `headcount status`. It waits at most 10 seconds.
package status

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"headcount/client"
	"headcount/internal/finding"
	"headcount/internal/shell"
	"headcount/tools/display"
)

const statusTimeout = 10 * time.Second

// legend explains the words that a reader cannot guess. The headings themselves stay as they are, because scripts read the tables.
const legend = `
The incarnation is the cluster's random ID. VERSION is the protocol version. Memberships that expired by the WATERMARK have
been freed. The outbox holds writes on their way to PostgreSQL. For the other words, see headcount status --help.
`

// Write writes the cluster's status, either as text for people or as the reply to GET /cluster. The status that it returns
// has at least the fields that [Findings] needs.
func Write(ctx context.Context, headcount *client.Client, asJSON bool, out io.Writer) (status client.ClusterStatus, err error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	view := statusPage
	if asJSON {
		view = statusDocument
	}
	var page bytes.Buffer // one write, so that there is one error to report
	if status, err = view(ctx, headcount, &page); err != nil {
		return status, err
	}
	if _, err := page.WriteTo(out); err != nil {
		return status, fmt.Errorf("writing the status: %w", err)
	}
	return status, nil
}

func statusPage(ctx context.Context, headcount *client.Client, page *bytes.Buffer) (client.ClusterStatus, error) {
	status, err := headcount.Cluster(ctx)
	if err != nil {
		return status, err
	}
	if status.Cluster.Incarnation == "" {
		if err := headcount.Ready(ctx); err != nil {
			return status, fmt.Errorf("there is no cluster to show yet: %w", err)
		}
	}
	writeFindings(page, status.Findings)
	dropRepeated(&status)
	writeCluster(page, status)
	writeNodes(page, status.Nodes)
	writeShards(page, status.Shards, status.Nodes)
	writeTick(page, status.Tick)
	writePostgres(page, status)
	writeWebhooks(page, status.Nodes)
	fmt.Fprint(page, legend)
	return status, nil
}

func statusDocument(ctx context.Context, headcount *client.Client, page *bytes.Buffer) (status client.ClusterStatus, err error) {
	reply, err := headcount.ClusterJSON(ctx)
	if err != nil {
		return status, err
	}
	// Only what a check needs is decoded, so that the rest of a reply is shown whatever it is.
	var verdict struct {
		Cluster    struct{ Incarnation string }
		AnsweredBy string
		Findings   []client.Finding
	}
	if err := errors.Join(json.Unmarshal(reply, &verdict), json.Indent(page, reply, "", "  ")); err != nil {
		return status, fmt.Errorf("the cluster's status: %w", err)
	}
	status.Cluster.Incarnation, status.AnsweredBy, status.Findings = verdict.Cluster.Incarnation, verdict.AnsweredBy, verdict.Findings
	return status, page.WriteByte('\n')
}

func writeCluster(out io.Writer, status client.ClusterStatus) {
	c := status.Cluster
	fmt.Fprintf(out, "cluster %s (incarnation %s): %s; expiries are rounded up to %s; %s leads the cluster group; answered by %s\n",
		c.Name, c.Incarnation, display.Counted(c.Shards, "shard"), time.Duration(c.BucketWidthSeconds)*time.Second, orNone(c.Leader), status.AnsweredBy)
}

func writeNodes(out io.Writer, nodes []client.NodeStatus) {
	display.Table(out, "NODE\tSTATE\tALIVE\tRELEASE\tVERSION\tHTTP\tPEER\tGOSSIP\tCLOCK", func(row func(...any)) {
		for _, n := range nodes {
			version := "-"
			if n.Version > 0 {
				version = strconv.Itoa(n.Version)
			}
			if n.Zone != "" {
				n.ID += " (" + n.Zone + ")"
			}
			if n.Drained {
				n.State += ", drained"
			}
			clock := "-"
			if n.Alive {
				clock = fmt.Sprintf("%+.0f ms", n.ClockOffsetMs)
			}
			row(n.ID, n.State, yesNo(n.Alive), cmp.Or(n.Release, "-"), version, n.HTTP, n.Peer, n.Gossip, clock)
		}
	})
	for _, n := range nodes {
		if n.Silent {
			fmt.Fprintf(out, "%s has not answered for longer than cluster.replace_after, so its replicas move to other nodes where possible. If it is gone for good: headcount leave --force %s\n", n.ID, shell.Quote(n.ID))
		}
		for _, reason := range n.NotReady {
			fmt.Fprintf(out, "%s is not ready: %s\n", n.ID, reason)
		}
		if n.Backup.At != 0 {
			fmt.Fprintf(out, "%s: last backup %s, %s\n", n.ID, timeOrNever(n.Backup.At), n.Backup.Path)
		}
		if n.CertificateExpires != 0 {
			fmt.Fprintf(out, "%s: peer_tls is %s; its certificate %s\n", n.ID, n.PeerTLS, expiresIn(time.Until(n.CertificateExpires.Time())))
		}
	}
}

func expiresIn(left time.Duration) string {
	switch {
	case left < 0:
		return "has expired"
	case left < 48*time.Hour:
		return "expires in " + finding.Roughly(int64(left/time.Second))
	}
	return "expires in " + display.Counted(int(left.Hours()/24), "day")
}

// writeTick writes a line about the schedule.
func writeTick(out io.Writer, tick client.TickStatus) {
	fmt.Fprintf(out, "\ntick: schedule %q in %s, last %s, next %s\n",
		tick.Schedule, tick.TimeZone, timeOrNever(tick.Last), timeOrNever(tick.Next))
}

func timeOrNever(s client.UnixSeconds) string {
	if s == 0 {
		return "never"
	}
	return s.Time().Format("2006-01-02 15:04:05Z")
}

func seconds(s float64) string { return strconv.FormatFloat(s, 'f', 1, 64) + " s" }

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "NO"
}

func orNone(id string) string {
	if id == "" {
		return "NOBODY"
	}
	return id
}
