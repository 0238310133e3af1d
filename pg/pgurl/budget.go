package pgurl

import (
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// Purpose is what a node has a [Pool] for. Each purpose has its own quota of the [Budget], so that no pool holds up another.
type Purpose int

// The purposes.
const (
	ForCopy        Purpose = iota
	ForFeedUpkeep          // expiries, watches, and the positions of webhooks
	ForHealth              // the check on which the node's fitness to lead depends
	ForLists               // and the daily check
	ForFeedReaders         // with webhooks
)

func (p Purpose) isWriter() bool { return p == ForCopy || p == ForFeedUpkeep }
func (p Purpose) isReader() bool { return p == ForLists || p == ForFeedReaders }

// BudgetMin leaves the copy three connections: one that is held while an index is built, and two for a resync.
const BudgetMin = 10

// Budget divides a node's PostgreSQL connections among its pools, and makes the pools give up connections during a [Shortage].
// Any goroutine may use it.
type Budget struct {
	total  int
	direct atomic.Bool // the latest connection has led to PostgreSQL itself

	mu      sync.Mutex
	pools   []*Pool
	denied  time.Time // when a connection was last denied
	starved time.Time // when that last hit a writer that had waited for starvedAfter

	// The first and the latest denial to a writer since one has connected.
	writerFirstDenied, writerLastDenied time.Time
}

// NewBudget returns a budget of total connections, or of [BudgetMin] if that is more.
func NewBudget(total int) *Budget { return &Budget{total: max(total, BudgetMin)} }

// Quota returns how many connections the pool for a purpose may have.
func (b *Budget) Quota(purpose Purpose) int {
	switch purpose {
	case ForHealth:
		return 1
	case ForFeedReaders:
		return min(b.total/10, 3)
	case ForLists, ForFeedUpkeep:
		return min(b.total/5, 6)
	default:
		const forSchema = 1 // outside of the pools
		return b.total - forSchema - b.Quota(ForHealth) - b.Quota(ForFeedReaders) - b.Quota(ForLists) - b.Quota(ForFeedUpkeep)
	}
}

// PoolMaxConns returns the parameter pool_max_conns of an address. given is false if the parameter is missing or is not a number.
func PoolMaxConns(address string) (n int, given bool) {
	s, _ := readSettings(address) // Parse reports the error
	n, err := strconv.Atoi(s.get("pool_max_conns"))
	return n, err == nil
}
