package fsm_test

import (
	"encoding/hex"
	"testing"

	"headcount/fsm"
)

func loadMember(id, draft string, read uint64) fsm.Record {
	hash := fsm.HashUser(shardConfig.HashKey, []byte(id))
	return fsm.Record{Op: fsm.OpLoadMember, ID: hash[:], Segment: []byte(draft), Expiry: noon + day, Number: read}
}

// A parent that went on would leave the child its old members, and half of a draft.
func TestSplitOutdatesALoad(t *testing.T) {
	parent := newShard(t)
	parent.write(noon, empty("draft"))
	read := parent.index
	child := parent.split(shardConfig.Shard + 1)
	for _, s := range []*shard{parent, child} {
		s.wantStatuses(s.write(noon, loadMember("ann", "draft", read)), fsm.Outdated)
		s.wantStatuses(s.write(noon, loadSegment("sports", "draft", read)), fsm.Outdated)
	}
	owner, other := parent, child
	if fsm.PositionOf(shardConfig.HashKey, []byte("ann")).GoesToChild(0) {
		owner, other = child, parent
	}
	owner.wantStatuses(owner.write(noon, loadMember("ann", "draft", owner.index)), fsm.Created)
	other.wantStatuses(other.write(noon, loadMember("ann", "draft", other.index)), fsm.Outdated)
}

// PostgreSQL keeps these hashes for longer than any program runs.
func TestUserHashStaysTheSame(t *testing.T) {
	hash := fsm.HashUser(shardConfig.HashKey, []byte("ann"))
	if got, want := hex.EncodeToString(hash[:]), "e95968693d81d4cfcc4749e8c4b55a562701"; got != want {
		t.Errorf("the hash is %s, want %s", got, want)
	}
	if want := fsm.PositionOf(shardConfig.HashKey, []byte("ann")); hash.Position() != want {
		t.Errorf("its position is %x, want %x", hash.Position(), want)
	}
}

func TestLoadOfWhatIsNoHashIsRefused(t *testing.T) {
	tooManyBits := loadMember("ann", "draft", 1)
	tooManyBits.ID[17] = 2
	for _, r := range []fsm.Record{tooManyBits, {Op: fsm.OpLoadSuppression, ID: []byte("ann")}} {
		if _, err := fsm.CheckBatch(batch{"node-1", 1, 1, []fsm.Record{r}}.encode()); err == nil {
			t.Errorf("%v is accepted", r)
		}
	}
}
