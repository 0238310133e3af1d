package fsm_test

import (
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"headcount/fsm"
	"headcount/internal/draft"
	"headcount/internal/testenv"
	"headcount/internal/upload"
)

func within(id upload.ID, r fsm.Record) fsm.Record {
	r.Upload = uint64(id)
	return r
}

func beginUpload(id upload.ID, number uint64) fsm.Record {
	return within(id, fsm.Record{Op: fsm.OpBeginUpload, Number: number})
}

func addTarget(id upload.ID, title string) fsm.Record {
	return within(id, fsm.Record{Op: fsm.OpAddTarget, Segment: []byte(title)})
}

// plainRows has expiries by user and title.
type plainRows map[[2]string]int64

// apply does what a record says to the users that are owned.
func (rows plainRows) apply(r request, owns func(id string) bool) {
	switch key := [2]string{r.id, r.segment}; r.op {
	case fsm.OpPut:
		rows[key] = max(rows[key], r.expiry)
	case fsm.OpDelete:
		delete(rows, key)
	case fsm.OpErase:
		maps.DeleteFunc(rows, func(k [2]string, _ int64) bool { return k[0] == r.id })
	default:
		maps.DeleteFunc(rows, func(k [2]string, _ int64) bool { return k[1] == r.segment && owns(k[0]) })
		for k, expiry := range maps.Clone(rows) {
			if k[1] == r.with && owns(k[0]) {
				delete(rows, k)
				rows[[2]string{k[0], r.segment}] = expiry
			}
		}
	}
}

func everybody(string) bool { return true }

// plainUpload has no drafts and no tombstones: it replays the later writes when it replaces a segment.
type plainUpload struct {
	id            upload.ID
	list, later   []request
	named, closed map[string]bool
}

// uploadTrial is shards that split and restart, a copy of their outboxes, and what both must have.
type uploadTrial struct {
	t            *testing.T
	random       *rand.Rand
	family       []*shard
	want, copied plainRows
	open         []*plainUpload // the oldest first
	number       uint64
}

const trialUsers = 25

var trialTitles = []string{"vip", strings.Repeat("x", 127) + "1", strings.Repeat("x", 127) + "2"}

func TestUploadsCountAsOfTheirBeginning(t *testing.T) {
	testenv.Sequential(t)
	t.Parallel()
	for seed := range testenv.Rounds[uint64](t, 12, 2) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			x := &uploadTrial{t: t, random: rand.New(rand.NewPCG(seed, 0)), family: []*shard{newShard(t)}, want: plainRows{}, copied: plainRows{}}
			for range 1500 {
				x.step()
			}
			for len(x.open) > 0 {
				x.end(x.open[0])
			}
			x.check()
			if !maps.Equal(x.copied, x.want) {
				t.Errorf("drafts are left: %v", x.copied)
			}
		})
	}
}

func (x *uploadTrial) step() {
	id, title := numbered("u", x.random.IntN(trialUsers)), trialTitles[x.random.IntN(len(trialTitles))]
	addition := put(id, title, noon+day*(1+x.random.Int64N(3)))
	x.number++
	if len(x.open) < 1+x.random.IntN(3) {
		up := &plainUpload{id: upload.ID(2*x.number + min(x.random.Uint64N(4), 1)), named: map[string]bool{}, closed: map[string]bool{}}
		x.open = append(x.open, up)
		x.send(beginUpload(up.id, x.number))
	}
	switch up, draw := x.open[x.random.IntN(len(x.open))], x.random.IntN(200); {
	case draw < 80:
		x.upload(up, addition)
	case draw < 150:
		r := []fsm.Record{addition, remove(id, title)}[draw%2]
		sent := r
		if draw < 100 {
			sent = at(x.random.Uint64N(x.number), r)
		}
		if x.send(sent) != fsm.Superseded {
			x.written(r)
		}
	case draw < 158:
		x.send(erase(id))
		x.written(erase(id))
	case draw < 159:
		r := []fsm.Record{empty(title), replace(trialTitles[0], trialTitles[1], x.number)}[x.number%2]
		x.send(r)
		x.want.apply(requestOf(r), everybody)
		for _, up := range x.open {
			up.closed[string(r.Segment)], up.closed[string(r.With)] = true, true
		}
	case draw < 163:
		x.end(up)
	case draw < 166:
		x.reshape()
	case !up.id.Replaces():
	case draw < 192:
		x.send(addTarget(up.id, title))
		up.named[title] = true
	default:
		x.replace(up, title)
		x.check()
	}
}

// send gives a record to all shards, and returns the status of one that it concerns.
func (x *uploadTrial) send(r fsm.Record) (status fsm.Status) {
	for _, s := range x.family {
		if got := x.sendTo(s, r); got != fsm.Moved {
			status = got
		}
	}
	return status
}

func (x *uploadTrial) sendTo(s *shard, r fsm.Record) fsm.Status {
	status := s.write(noon, r)[0]
	for _, news := range s.news(s.index) {
		x.copied.apply(news, func(id string) bool { return s.Owned(s.index, []byte(id)) })
	}
	return status
}

func (x *uploadTrial) written(r fsm.Record) {
	x.want.apply(requestOf(r), everybody)
	for _, up := range x.open {
		if r.Op == fsm.OpErase || up.named[string(r.Segment)] {
			up.later = append(up.later, requestOf(r))
		}
	}
}

func (x *uploadTrial) upload(up *plainUpload, r fsm.Record) {
	status, title := x.send(within(up.id, r)), requestOf(r).segment
	switch refused := up.id.Replaces() && (!up.named[title] || up.closed[title]); {
	case refused != (status == fsm.Outdated):
		x.t.Fatalf("step %d: status %d", x.number, status)
	case refused:
	case up.id.Replaces():
		up.list = append(up.list, requestOf(r))
	case !slices.Contains(up.later, requestOf(erase(string(r.ID)))):
		x.written(r)
	}
}

func (x *uploadTrial) replace(up *plainUpload, title string) {
	may := up.named[title] && !up.closed[title]
	for _, s := range x.family {
		if stage := s.UploadProgress(up.id, title).Stage; may != (stage == upload.Open) {
			x.t.Fatalf("step %d: stage %d", x.number, stage)
		}
	}
	x.send(replace(title, draft.For(up.id, title), x.number))
	if !may {
		return
	}
	rows := plainRows{}
	for _, r := range slices.Concat(up.list, up.later) {
		rows.apply(r, everybody)
	}
	maps.DeleteFunc(rows, func(k [2]string, _ int64) bool { return k[1] != title })
	x.want.apply(requestOf(empty(title)), everybody)
	maps.Copy(x.want, rows)
	for _, older := range x.open[:slices.Index(x.open, up)+1] {
		older.closed[title] = true
	}
}

func (x *uploadTrial) end(up *plainUpload) {
	x.open = slices.DeleteFunc(x.open, func(other *plainUpload) bool { return other == up })
	x.send(within(up.id, fsm.Record{Op: fsm.OpEndUpload}))
	for _, s := range x.family {
		for _, title := range s.SpentDrafts() {
			x.sendTo(s, empty(title))
		}
	}
}

// reshape restarts a shard from its snapshot, prepares its split, or splits it.
func (x *uploadTrial) reshape() {
	i, child := x.random.IntN(len(x.family)), shardConfig.Shard+uint32(len(x.family))
	switch s, draw := x.family[i], x.random.IntN(4); {
	case draw == 0 || len(x.family) == 4:
		x.family[i] = s.restored(shardConfig.Shard + uint32(i))
	case draw == 1:
		twin := s.restored(shardConfig.Shard + uint32(i))
		x.family = append(x.family, s.split(child))
		if twin.split(child).Stats().Digest != x.family[len(x.family)-1].Stats().Digest || twin.Stats().Digest != s.Stats().Digest {
			x.t.Fatalf("step %d: two replicas split differently", x.number)
		}
	default:
		if err := s.PrepareSplit(child, io.Discard).Advance(x.t.Context()); err != nil {
			x.t.Fatal(err)
		}
	}
}

func (x *uploadTrial) check() {
	held, stored, counted := plainRows{}, 0, 0
	for _, s := range x.family {
		stored += int(s.Stats().Memberships)
		s.Counts(noon, func(_ string, count int64) { counted += int(count) })
		for i := range trialUsers {
			for _, m := range s.User(noon, []byte(numbered("u", i))) {
				held[[2]string{numbered("u", i), m.Segment}] = m.Expiry
			}
		}
	}
	if !maps.Equal(held, x.copied) || stored != len(held) || counted != len(held) {
		x.t.Fatalf("step %d: memory stores %d, counts %d and has %v; the copy has %v", x.number, stored, counted, held, x.copied)
	}
	maps.DeleteFunc(held, func(k [2]string, _ int64) bool { return draft.OfClient(k[1]) })
	if !maps.Equal(held, x.want) {
		x.t.Fatalf("step %d: got %v, want %v", x.number, held, x.want)
	}
}

func TestTheOutboxHasADraftsWritesInTheirOrder(t *testing.T) {
	const id = upload.ID(3)
	s, rows := newShard(t), plainRows{}
	s.write(noon, put("ann", "vip", noon+day), erase("bob"), beginUpload(id, 1), addTarget(id, "vip"), put("bob", "vip", noon+day),
		erase("cy"), putRounded("cy", "vip", noon+day), put("di", "vip", noon+day), erase("di"))
	for _, r := range append(s.news(s.index), requestOf(replace("vip", draft.For(id, "vip"), 1))) {
		rows.apply(r, everybody)
	}
	if want := (plainRows{{"bob", "vip"}: noon + day, {"cy", "vip"}: noon + day + 1}); !maps.Equal(rows, want) {
		t.Errorf("got %v, want %v", rows, want)
	}
}

func TestTombstonesAreInTheBudgetUntilTheirUploadEnds(t *testing.T) {
	const id, users = upload.ID(2), 20_000
	s, records := newShard(t), []fsm.Record{beginUpload(id, 1)}
	before := s.UsedBytes()
	for i := range users {
		records = append(records, erase(numbered("u", i)))
	}
	s.write(noon, records...)
	during := s.UsedBytes() - before
	s.write(noon, within(id, fsm.Record{Op: fsm.OpEndUpload}))
	s.Reclaim(t.Context())
	if after := s.UsedBytes() - before; during < 8*users || after > during/4 {
		t.Errorf("they take %d bytes, and %d afterwards", during, after)
	}
}

func TestDraftsOfUploadsLeaveRoomForOtherSegments(t *testing.T) {
	const id = upload.ID(3)
	s := newShard(t)
	s.limitSegments(2)
	s.write(noon, put("ann", "vip", noon+day), beginUpload(id, 1), addTarget(id, "vip"), addTarget(id, "new"))
	s.wantStatuses(s.write(noon, within(id, put("ann", "new", noon+day)), put("ann", "optout", noon+day), within(id, put("ann", "vip", noon+day)),
		within(id, put("bob", "new", noon+day))), fsm.Created, fsm.Created, fsm.Created, fsm.SegmentsFull)
	if old, added := s.UploadProgress(id, "vip").Stage, s.UploadProgress(id, "new").Stage; old != upload.Open || added != upload.NoRoom {
		t.Errorf("the stages are %d and %d", old, added)
	}
}

func TestAnUploadTellsWhenItCanNameNoMoreSegments(t *testing.T) {
	const id = upload.ID(3)
	s := newShard(t)
	records := []fsm.Record{beginUpload(id, 1)}
	for i := range upload.TargetsMax - 1 {
		records = append(records, addTarget(id, numbered("s", i)))
	}
	s.write(noon, records...)
	before := s.UploadProgress(id, "last")
	s.wantStatuses(s.write(noon, addTarget(id, "last"), addTarget(id, "surplus")), fsm.Unchanged, fsm.SegmentsFull)
	if after := s.UploadProgress(id, "last"); before.IsFull || !after.IsFull {
		t.Errorf("full before the last segment: %t, and after it: %t", before.IsFull, after.IsFull)
	}
}

func TestASegmentHasFewDrafts(t *testing.T) {
	s := newShard(t)
	for i := range uint64(17) {
		id, want := upload.ID(2*i+3), fsm.Unchanged
		if i == 16 {
			want = fsm.SegmentsFull
		}
		s.wantStatuses(s.write(noon, beginUpload(id, i), addTarget(id, "vip")), fsm.Unchanged, want)
	}
}
