// Package resize adds, drains and removes nodes and splits shards, and reports the progress: `headcount join`, `drain`, `leave`
// and `split`.
package resize

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"headcount/client"
	"headcount/internal/wait"
	"headcount/tools/display"
)

const (
	changeLookEvery = 250 * time.Millisecond
	changeSilentMax = 30 * time.Second // for which a node that joins may not answer
)

// Join adds a node, and reports the progress until it has its shards.
func Join(ctx context.Context, headcount *client.Client, id, address string, progress io.Writer) error {
	if err := headcount.Join(ctx, id, address); err != nil {
		return err
	}
	return watchJoin(ctx, headcount, id, progress)
}

// ReplaceNode adds a node in the place of another. The old node begins to leave as soon as the new node can take its
// replicas, so that the temporary extra node does not cause a shard to split.
func ReplaceNode(ctx context.Context, headcount *client.Client, old, id, address string, progress io.Writer) error {
	status, err := clusterStatus(ctx, headcount)
	if err != nil {
		return err
	}
	if !nodeOf(status, old).Alive || old == id {
		return fmt.Errorf("%s was not added: %s is not another node of the cluster, or does not answer, so it cannot be replaced. Remove a dead node with leave --force, and then join", id, old)
	}
	if err := headcount.Join(ctx, id, address); err != nil {
		return err
	}
	for began := time.Now(); ; time.Sleep(changeLookEvery) {
		err := Leave(ctx, headcount, old, false, progress)
		if err == nil {
			return watchJoin(ctx, headcount, id, progress)
		}
		// The cluster refuses until it has heard the new node.
		if problem, answered := errors.AsType[*client.Problem](err); !answered || problem.Status != http.StatusConflict || time.Since(began) > changeSilentMax {
			return fmt.Errorf("%s was added, but %s has not left: %w", id, old, err)
		}
	}
}

// watchJoin waits until a node that was added is a member, and ready or drained, and then says what it has not helped with.
func watchJoin(ctx context.Context, headcount *client.Client, id string, progress io.Writer) error {
	heard := time.Now()
	err := watchNode(ctx, headcount, id, progress, func(n client.NodeStatus) (bool, error) {
		if n.Alive {
			heard = time.Now()
		} else if time.Since(heard) > changeSilentMax {
			return false, fmt.Errorf("%s was added, but does not answer: start it, or remove it with leave --force", id)
		}
		return n.State == "member" && n.Alive && (len(n.NotReady) == 0 || n.Drained), nil
	})
	if err != nil {
		return err
	}
	status, err := clusterStatus(ctx, headcount)
	if err != nil {
		fmt.Fprintf(progress, "%s has joined, but it is not known which shards it holds, see headcount status: %v\n", id, err)
		return nil
	}
	isOnIt := func(s client.ShardStatus) bool { return s.Voters == nil || slices.Contains(s.Voters, id) } // nil: nodes of 0.7.0 have it on all
	if !slices.ContainsFunc(status.Shards, isOnIt) {
		fmt.Fprintf(progress, "%s has joined, but holds no shard\n", id)
	}
	for _, problem := range status.Placement {
		fmt.Fprintln(progress, problem)
	}
	return nil
}

// Leave removes a node, and reports the progress until the node is out. A node that does not answer needs force: it may only be
// restarting.
func Leave(ctx context.Context, headcount *client.Client, id string, force bool, progress io.Writer) error {
	status, err := clusterStatus(ctx, headcount)
	if err != nil {
		return err
	}
	alive := slices.DeleteFunc(slices.Clone(status.Nodes), func(n client.NodeStatus) bool { return !n.Alive })
	hasMajority := 2*len(alive) > len(status.Nodes) // without one, the cluster's refusal says more
	if n := nodeOf(status, id); n.ID != "" && n.State != "leaving" && !n.Alive && hasMajority && !force {
		return fmt.Errorf("%s does not answer, or has lost its data, and was not removed: if the node is gone for good, say --force, which still needs a majority of the nodes", id)
	}
	var watching sync.WaitGroup
	defer wait.For(&watching)
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	watching.Go(func() { // only for the progress: the request decides
		_ = watchNode(ctx, headcount, id, progress, func(n client.NodeStatus) (bool, error) { return n.ID == "", nil })
	})
	for again := false; ; again = true {
		err := headcount.Leave(ctx, id)
		switch problem, answered := errors.AsType[*client.Problem](err); {
		case answered && problem.Status == http.StatusGatewayTimeout:
		case answered && problem.Status == http.StatusNotFound && again:
			return nil
		default:
			return err
		}
	}
}

// clusterStatus asks another node if the one that answers is on its way out, and may thus miss what happens.
func clusterStatus(ctx context.Context, headcount *client.Client) (client.ClusterStatus, error) {
	status, err := headcount.Cluster(ctx)
	if err != nil || status.AnsweredBy == "" || len(status.Nodes) == 0 || staysIn(status, status.AnsweredBy) {
		return status, err
	}
	if headcount.Ready(ctx) == nil { // the client keeps to the node that was ready
		return headcount.Cluster(ctx)
	}
	if nodeOf(status, status.AnsweredBy).ID == "" {
		return status, fmt.Errorf("%s has left the cluster: give the URL of a node that stays", status.AnsweredBy)
	}
	return status, nil
}

func staysIn(status client.ClusterStatus, id string) bool {
	n := nodeOf(status, id)
	return n.ID != "" && n.State != "leaving"
}

func nodeOf(status client.ClusterStatus, id string) client.NodeStatus {
	if i := slices.IndexFunc(status.Nodes, func(n client.NodeStatus) bool { return n.ID == id }); i >= 0 {
		return status.Nodes[i]
	}
	return client.NodeStatus{}
}

// watchNode writes a line whenever the state of a node changes, until that is done.
func watchNode(ctx context.Context, headcount *client.Client, id string, out io.Writer, isDone func(client.NodeStatus) (bool, error)) error {
	for told := ""; ; time.Sleep(changeLookEvery) {
		status, err := clusterStatus(ctx, headcount)
		if err != nil {
			return fmt.Errorf("the command has stopped waiting, but the change goes on, see headcount status: %w", err)
		}
		n := nodeOf(status, id)
		if done, err := isDone(n); done || err != nil {
			return err
		}
		if line := describeNode(status, n); line != told && n.ID != "" {
			fmt.Fprintln(out, line)
			told = line
		}
	}
}

func describeNode(status client.ClusterStatus, n client.NodeStatus) string {
	if !n.Alive {
		return fmt.Sprintf("%s (%s): not heard", n.ID, n.State)
	}
	roles := map[string]int{}
	for _, shard := range status.Shards {
		for _, r := range shard.Replicas {
			if r.Node == n.ID {
				roles[r.Role]++
			}
		}
	}
	line := fmt.Sprintf("%s (%s): votes in %d of %s, leads %d", n.ID, n.State, roles["leader"]+roles["follower"], display.Counted(len(status.Shards), "shard"), roles["leader"])
	return strings.Join(append([]string{line}, n.NotReady...), "; ")
}
