package replica

import (
	"slices"
	"sync"
	"time"

	"headcount/node/internal/peers"
)

const (
	// BehindMax is up to what age a replica counts as caught up: four rounds of reports.
	BehindMax = 2 * time.Second
	// marksMax bounds the marks that a replica has yet to reach. Beyond it, its age is known less finely.
	marksMax = 64
)

// progress says how fresh a replica is. Heartbeats have no part in that: a replica may hear its leader
// and apply nothing.
//
// A mark says that at some moment no command beyond an index was committed. Once the machine has applied that
// index, it shows every write from before that moment. The zero value has reached no mark.
type progress struct {
	mu      sync.Mutex
	reached time.Time
	ahead   []mark // ascending, in time and index
}

type mark struct {
	at    time.Time
	index uint64
}

// wants reports whether a mark of some moment would be the latest. It spares each read the making of one.
func (p *progress) wants(at time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.isLatest(at)
}

func (p *progress) isLatest(at time.Time) bool {
	return at.After(p.reached) && (len(p.ahead) == 0 || at.After(p.ahead[len(p.ahead)-1].at))
}

// expect notes a mark, unless there is a later one.
func (p *progress) expect(m mark) {
	p.mu.Lock()
	defer p.mu.Unlock()
	last := len(p.ahead) - 1
	switch {
	case !p.isLatest(m.at):
	case last >= 0 && (m.index <= p.ahead[last].index || len(p.ahead) == marksMax):
		p.ahead[last] = mark{m.at, max(m.index, p.ahead[last].index)}
	default:
		p.ahead = append(p.ahead, m)
	}
}

// asOf returns the time of the last mark that a machine at this index has reached, and whether any is left.
func (p *progress) asOf(applied uint64) (at time.Time, lacks bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.ahead) > 0 && p.ahead[0].index <= applied {
		p.reached = p.ahead[0].at
		p.ahead = slices.Delete(p.ahead, 0, 1)
	}
	return p.reached, len(p.ahead) > 0
}

// Age returns an upper bound of how long ago this replica last had all committed writes.
func (r *Replica) Age() time.Duration {
	at, _ := r.asOf()
	return time.Since(at)
}

// asOf takes the latest mark, its own or that of its leader's report, and returns [progress.asOf].
func (r *Replica) asOf() (at time.Time, lacks bool) {
	if term := r.settled.Load(); term != 0 {
		r.progress.expect(mark{r.ledAloneAt(term), r.lastCommand()})
	} else if leader, asked, ok := r.leaderReport(); ok && leader.IsCurrent() && r.progress.wants(asked) {
		r.progress.expect(markOf(leader, asked, r.Self, r.Group.Term(), r.Group.Voters()))
	}
	return r.progress.asOf(r.Machine.Index())
}

// markOf returns what a leader's report says to a follower in some term. It holds for the time of asking only if the two
// are a majority in the leader's term. Otherwise they may have been cut off together.
func markOf(leader peers.GroupReport, asked time.Time, self string, term uint64, voters []string) mark {
	if len(voters)/2+1 > 2 || !slices.Contains(voters, self) || term > leader.Term {
		asked = asked.Add(-leader.Unconfirmed)
	}
	return mark{asked, max(leader.Command, leader.Replica.Index)}
}

// lastCommand returns the index of the last command that this replica knows to be committed.
func (r *Replica) lastCommand() uint64 {
	index, err := r.Group.LastCommand(r.Machine.Index)
	if err != nil { // the group is closing
		return r.Group.CommitIndex()
	}
	return index
}

// ledAloneAt returns the latest moment at which no later term had a leader. A leader that was paused still believes
// that it leads, so this goes by when a majority last had no later term, by its reports or its replies to heartbeats.
// No timeout is added: voters that take their leader for dead elect another at once.
func (r *Replica) ledAloneAt(term uint64) time.Time {
	now, voters := time.Now(), r.Group.Voters()
	agreed := []time.Time{now}
	for _, id := range voters {
		var last time.Time
		if theirs, asked, ok := r.Peers.Group(id, r.Group.Name()); ok && theirs.Term <= term {
			last = asked
		}
		if theirs, asked := r.Group.FollowerTerm(id); theirs == term && asked.After(last) {
			last = asked
		}
		if !last.IsZero() {
			agreed = append(agreed, last)
		}
	}
	slices.SortFunc(agreed, func(a, b time.Time) int { return b.Compare(a) })
	since := r.Group.LeaderFor()
	if majority := len(voters)/2 + 1; len(agreed) >= majority {
		since = min(since, now.Sub(agreed[majority-1]))
	}
	return now.Add(-since)
}

// hasReachedFreshMark reports whether the replica would begin to serve, by the marks that it has. It asks nobody else.
func (r *Replica) hasReachedFreshMark() bool {
	at, _ := r.progress.asOf(r.Machine.Index())
	return time.Since(at) <= BehindMax
}

// Serves reports whether this replica answers reads. It begins when it has caught up, and goes on while the shard
// has no leader: only [Replica.watchProgress] ends it.
func (r *Replica) Serves() bool {
	if !r.answers.Load() && r.Age() <= BehindMax {
		r.answers.Store(true)
		r.owner.Changed()
	}
	return r.answers.Load() && !r.isVacant()
}
