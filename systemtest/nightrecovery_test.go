package systemtest

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"headcount/internal/finding"
	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

// A saving keeps the present state of the nodes or of PostgreSQL. goBack returns to that, and does what the manual says then.
type saving func(*night) (goBack func())

// backFromStep goes from the step back to before the import.
func backFromStep(save saving) func(*night) {
	return func(n *night) {
		goBack := save(n)
		n.reach()
		goBack()
	}
}

// backToStep goes back to the step, after the replacement and more writes have been copied.
func backToStep(save saving) func(*night) {
	return func(n *night) {
		n.reach()
		goBack := save(n)
		n.complete()
		goBack()
	}
}

// insist repeats a command until it succeeds.
func (n *night) insist(args ...string) {
	n.t.Helper()
	harness.Eventually(n.t, 30*time.Second, args[0], func() error {
		if got := n.run(args...); got.Status != 0 {
			return errors.New(got.Stdout + got.Stderr)
		}
		return nil
	})
}

// loseNode leaves the only node with another data directory.
func (n *night) loseNode(data string) {
	n.Kill(n.Running()...)
	n.Nodes[0].Data = data
	n.release()
	n.loseWrites(n.copied)
	n.loseReplacement()
}

// rebuild makes a new cluster with a command on the first node.
func (n *night) rebuild(command ...string) {
	n.Offline(n.Nodes[0], command...).Want(n.t, 0, "resync")
	n.startAndResync()
	follow.Watch(n.t, n.Nodes[0], "vip")
	n.insist("dismiss", string(finding.WebhooksHeld))
}

func (n *night) startAndResync() {
	n.endsUpload("404")
	n.StartAll()
	n.WaitReady(n.Nodes...)
	n.AwaitFinding(finding.ResyncNeeded, "")
	n.insist("resync")
}

// loseMajority keeps a survivor that has every write.
func (n *night) loseMajority() {
	n.leader()
	n.vipInMemory(n.client, nightUsers)
	n.Kill(n.Nodes...)
	n.release()
	n.Nodes = n.Nodes[:1]
	n.mayBeIncomplete = n.step == nightSteps["noted"] // nothing proves that the survivor has the whole draft
	n.rebuild("recover", "--yes")
}

func (n *night) copyDisk() (data string) {
	data = n.t.TempDir()
	n.Kill(n.Nodes...)
	if err := os.CopyFS(data, os.DirFS(n.Nodes[0].Data)); err != nil {
		n.t.Fatal(err)
	}
	n.releaseShard()
	n.StartAll()
	n.WaitReady(n.Nodes...)
	return data
}

func (n *night) saveDisks() func() {
	data, hasPending := n.copyDisk(), n.importer != nil && n.step == nightSteps["noted"]
	return func() {
		n.loseNode(data)
		n.mayBeIncomplete = n.mayBeIncomplete || hasPending // shard 1 may apply it too late to be told from a new one
		n.startAndResync()
	}
}

// saveSurvivor stands for a replica that has fallen behind.
func (n *night) saveSurvivor() func() {
	data := n.copyDisk()
	return func() {
		n.loseNode(data)
		n.rebuild("recover", "--yes")
	}
}

func (n *night) takeBackup() (file string) {
	file = filepath.Join(n.Dir, "backup")
	if n.run("backup", "--to", file).Status != 0 { // it refuses half a replacement
		n.releaseShard()
		n.insist("backup", "--to", file)
	}
	return file
}

func (n *night) saveBackup() func() {
	file := n.takeBackup()
	return func() {
		n.loseNode(n.t.TempDir())
		n.rebuild("restore", file)
	}
}

func (n *night) saveNothing() func() {
	return func() {
		n.loseNode(n.t.TempDir())
		n.rebuild("restore", "--from", "postgres")
	}
}

// saveBoth is for the loss of a site. Its backup has all that the dump lacks.
func (n *night) saveBoth() func() {
	file, load, kept := n.takeBackup(), n.saveDump(), len(n.writes)
	return func() {
		n.Kill(n.Nodes...)
		load()
		n.release()
		n.Nodes[0].Data, n.writes = n.t.TempDir(), n.writes[:kept]
		if n.step.request > 0 {
			n.lists = [][]string{oldList}
		}
		n.rebuild("restore", file)
	}
}

func (n *night) saveDump() func() {
	script := postgres.Script(n.t, n.database)
	return func() { postgres.Load(n.t, n.database, script) }
}

func (n *night) emptyDatabase() {
	dropAll(n.t, n.database)
	n.meddle()
	n.AwaitFinding(finding.PostgresReplaced, "n1")
	n.awaitRefusedList("")
	n.insist("dismiss", string(finding.PostgresReplaced))
}

// saveBeyondWindow returns a function that makes a gap, and has the replacement copied over it.
func (n *night) saveBeyondWindow() func() {
	load := n.saveDump()
	return func() {
		load()
		n.release()
		n.awaitImport()
		n.AwaitFinding(finding.PostgresGap, "")
		n.awaitRefusedList("close the gap")
		n.awaitEmptyOutboxes()
	}
}

func (n *night) awaitEmptyOutboxes() { (&life{site: n.site}).awaitEmptyOutboxes() }

func (n *night) gapWrittenAgain() func() {
	makeGap := n.saveBeyondWindow()
	return func() {
		makeGap()
		n.writeAgain()
		n.insist("verify", "--close-gaps", "--dsn", n.database)
	}
}

func (n *night) gapForced() func() {
	makeGap, copied := n.saveBeyondWindow(), n.copied
	return func() {
		makeGap()
		n.loseWrites(copied)
		n.loseReplacement()
		n.mayBeIncomplete = true // nothing tells lost writes from a lost part of the list
		n.insist("resync", "--force")
	}
}

// gapUndone closes the gap with a later backup. Without a window, the cluster must write nothing between the two.
func (n *night) gapUndone() func() {
	makeGap := n.saveBeyondWindow()
	return func() {
		n.awaitLastWrite()
		loadLater := n.saveDump()
		makeGap()
		loadLater()
	}
}

// awaitLastWrite returns when the cluster will write nothing more by itself. A search for orphans (package replace) that
// has found a draft's emptied chunks may still empty the draft after they are gone. The restart ends such a search.
func (n *night) awaitLastWrite() {
	n.awaitNoDraft()
	n.Kill(n.Nodes...)
	n.StartAll()
	n.WaitReady(n.Nodes...)
	n.awaitAllCopied()
}
