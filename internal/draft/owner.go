package draft

import (
	"crypto/rand"
	"strings"
)

// Owner is who fills a draft, and decides what becomes of it.
type Owner int

// The owners.
const (
	Nobody Owner = iota // the title is that of an ordinary segment
	Import              // an import without an upload
	Upload
	Resync
)

// OwnerOf says whose draft a title is.
func OwnerOf(title string) Owner {
	id, parsed := Parse(title)
	switch {
	case parsed && id.number >= ofUpload:
		return Upload
	case parsed:
		return Import
	case strings.HasPrefix(title, resyncPrefix) && len(title) == len(resyncPrefix)+resyncRandomBytes:
		return Resync
	}
	return Nobody
}

// OfClient reports whether the owner of a title is an [Import] or an [Upload]. Unlike the drafts of a resync, such drafts
// are copied to PostgreSQL.
func OfClient(title string) bool {
	owner := OwnerOf(title)
	return owner == Import || owner == Upload
}

const (
	resyncPrefix      = ".resync-"
	resyncRandomBytes = 8
)

// ForResync returns the title of a new draft of a resync.
func ForResync() string { return resyncPrefix + rand.Text()[:resyncRandomBytes] }
