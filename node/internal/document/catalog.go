package document

import (
	"sync"

	"headcount/internal/saved"
)

// catalog keeps the saved audiences parsed.
type catalog struct {
	sync.Mutex
	last *saved.Catalog
}

// Catalog returns the saved audiences of the newest document.
func (k *Keeper) Catalog() *saved.Catalog {
	k.catalog.Lock()
	defer k.catalog.Unlock()
	if s := k.Newest(); k.catalog.last == nil || k.catalog.last.Revision != s.AudiencesRevision {
		k.catalog.last = saved.NewCatalog(s.AudiencesRevision, s.Audiences)
	}
	return k.catalog.last
}
