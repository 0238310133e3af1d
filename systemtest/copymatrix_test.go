package systemtest

import (
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/internal/finding"
	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

// databaseFaults each prepare early in a trial, and strike at its end.
var databaseFaults = map[string]func(*life) (strike func()){
	"dump": func(l *life) func() {
		script := postgres.Script(l.t, l.database)
		return func() { postgres.LoadSlowly(l.t, l.database, script, func(int) { l.step() }) }
	},
	"physical": func(l *life) func() { return l.server.BackUp() },
	"no-window": func(l *life) func() {
		l.run("set", "postgres.window_bytes_max", "0").Want(l.t, 0, "set")
		return l.server.BackUp()
	},
	"standby":          func(l *life) func() { return l.server.Standby(0) },
	"clock-behind":     func(l *life) func() { return l.server.Standby(-time.Hour) },
	"clock-ahead":      func(l *life) func() { return l.server.Standby(60 * 24 * time.Hour) },
	"switch-gone":      switchOver(postgres.Gone),
	"switch-read-only": switchOver(postgres.ReadOnly),
	"switch-standby":   switchOver(postgres.AsStandby),
	"read-only": func(l *life) func() {
		return func() {
			postgres.Execute(l.t, l.database, `ALTER DATABASE systemtest SET default_transaction_read_only = on`)
			l.server.Stop()
			l.server.Start()
			l.steps(3)
			postgres.Execute(l.t, l.database, `BEGIN READ WRITE; ALTER DATABASE systemtest RESET default_transaction_read_only; COMMIT`)
		}
	},
	"empty": func(l *life) func() {
		return func() { dropAll(l.t, l.database) }
	},
	"second-cluster": func(l *life) func() {
		second := l.secondCluster()
		secondClusters["restored"](l.site, second)
		return func() {
			second.StartAll()
			second.intrude()
		}
	},
	"second-disks": func(l *life) func() {
		defer l.lists.Suspend()()
		second := l.secondCluster()
		l.copyDisk(second)
		return func() {
			second.StartAll()
			second.intrude()
		}
	},
	"by-hand": func(l *life) func() {
		return func() {
			postgres.Execute(l.t, l.database, `UPDATE users SET id = 'stranger' WHERE id = 'constant'`)
			if named := l.AwaitFinding(finding.PostgresDiffers, ""); !strings.Contains(named.Message, `["constants"]`) {
				l.t.Error(named.Message)
			}
			l.run("rm", "stranger", "--suppress", "none").Want(l.t, 0, "")
			l.put("constants", "never", "constant")
			l.AwaitNoFinding(finding.PostgresDiffers)
		}
	},
}

// switchOver is the fault of a switchover by name. Nothing is lost in it, so nobody may be told to start anew.
func switchOver(old postgres.OldServer) func(*life) func() {
	return func(l *life) func() {
		strike := l.server.BehindAName()
		restarts := func() int {
			l.change() // the reader and the webhook have then passed all that came before
			l.repair()
			return l.crm.Resets() + l.outcomes["reader anew"] + l.outcomes["gap"]
		}
		return func() {
			before := restarts()
			strike(old, func() {
				for range 10 {
					l.step()
					time.Sleep(200 * time.Millisecond) // every pool connects to the old server
				}
			})
			l.steps(3)
			if after := restarts(); after != before {
				l.t.Errorf("%d resets, gaps or cursors that are gone", after-before)
			}
		}
	}
}

// clusterStates each prepare before a fault does, and are entered before it strikes.
var clusterStates = map[string]func(*life) (enter func()){
	"idle":      func(l *life) func() { return func() { l.write = func() {} } },
	"writing":   func(l *life) func() { return func() { l.keepWriting("busy", "") } },
	"replacing": func(l *life) func() { return func() { l.write = l.replace } },
	"split":     func(l *life) func() { return func() { l.run("split").Want(l.t, 0, "3 shards") } },
	"restored": func(l *life) func() {
		restore := l.backUp()
		return func() {
			l.succeed(restore)
			l.run("dismiss", string(finding.WebhooksHeld)).Want(l.t, 0, "")
		}
	},
	"recovered": func(l *life) func() {
		return func() {
			l.succeed(func() { l.rebuild(l.copyOfDisk(), "recover", "--yes") })
			l.run("dismiss", string(finding.WebhooksHeld)).Want(l.t, 0, "")
		}
	},
	"from-postgres": func(l *life) func() {
		return func() {
			l.succeed(func() { l.rebuild(l.t.TempDir(), "restore", "--from", "postgres") })
			follow.Watch(l.t, l.Nodes[0], "vip")
			l.run("dismiss", string(finding.WebhooksHeld)).Want(l.t, 0, "")
		}
	},
	"older-disks": func(l *life) func() {
		n := l.Nodes[0]
		l.awaitEmptyOutboxes()
		older := l.copyOfDisk()
		l.Start(n)
		return func() {
			l.succeed(func() {
				l.Kill(n)
				n.Data = older
				l.Start(n)
				l.AwaitFinding(finding.ResyncNeeded, "")
				l.resync()
			})
		}
	},
}

// copyOfDisk kills the node, and returns a copy of its data directory.
func (l *life) copyOfDisk() string {
	dir := l.t.TempDir()
	l.Kill(l.Nodes[0])
	if err := os.CopyFS(dir, os.DirFS(l.Nodes[0].Data)); err != nil {
		l.t.Fatal(err)
	}
	return dir
}

// succeed runs a recovery that gives the node another data directory. Then the old cluster starts again, at other addresses.
func (l *life) succeed(recovery func()) {
	defer l.lists.Suspend()()
	l.awaitEmptyOutboxes()
	old := l.secondCluster()
	old.Nodes[0].Data = l.Nodes[0].Data
	l.separateFrom(old)
	recovery()
	old.StartAll()
	old.intrude()
	old.Kill(old.Nodes...) // a database that goes back to before the recovery is that cluster's again
}

// casesOf returns the pairs whose names match the regular expression in a variable. Without it, there are three by HEADCOUNT_SYSTEMTEST_CHAOS_SEED.
func casesOf[A, B any](t *testing.T, variable string, first map[string]A, second map[string]B) (cases []string) {
	pattern := os.Getenv(variable)
	for a := range first {
		for b := range second {
			if name := a + "," + b; regexp.MustCompile(pattern).MatchString(name) {
				cases = append(cases, name)
			}
		}
	}
	if slices.Sort(cases); cases == nil {
		t.Fatalf("no case matches %q: names are one of %q, a comma, and one of %q", pattern, slices.Sorted(maps.Keys(first)), slices.Sorted(maps.Keys(second)))
	} else if pattern == "" {
		rand.New(rand.NewPCG(chaosSeed(t), 0)).Shuffle(len(cases), func(a, b int) { cases[a], cases[b] = cases[b], cases[a] })
		cases = cases[:3]
	}
	return cases
}

// TestLifeOfTheDatabase crosses what happens to a database with what the cluster is doing.
func TestLifeOfTheDatabase(t *testing.T) {
	t.Parallel()
	for _, name := range casesOf(t, "HEADCOUNT_SYSTEMTEST_LIFE", databaseFaults, clusterStates) {
		t.Run(name, func(t *testing.T) {
			harness.ParallelLight(t)
			fault, state, _ := strings.Cut(name, ",")
			l := startLife(t, state == "replacing")
			l.live()
			enter := clusterStates[state](l)
			l.live()
			strike := databaseFaults[fault](l)
			l.live()
			enter()
			strike()
			l.steps(3)
			l.repair()
			l.write = l.change
			l.live()
			l.lists.Finish()
			l.WantNothingRaisedByLists()
			l.run("verify", "--dsn", l.database).Want(t, 0, " 0 different, 0 not decided")
			t.Log(l.outcomes)
		})
	}
}
