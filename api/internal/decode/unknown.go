package decode

import (
	"bytes"
	"fmt"
	"strconv"

	"headcount/internal/record"
)

// shownBytesMax is how much of a client's key or value an error repeats.
const shownBytesMax = 40

// Quote returns a client's key or value for an error: in double quotes, with unprintable characters escaped, and cut
// short if it is long. The text may be a user ID, so the result belongs in the reply to that client and never in a log.
func Quote(text string) string {
	if len(text) <= shownBytesMax {
		return strconv.Quote(text)
	}
	end := 0
	for start := range text { // of each character
		if start > shownBytesMax {
			break
		}
		end = start
	}
	return strconv.Quote(text[:end]) + "..."
}

// DidYouMean returns the advice for a misspelt key or parameter.
func DidYouMean(name string) string { return fmt.Sprintf("did you mean %q?", name) }

// Resembles reports whether given differs from name only in case, underscores and hyphens.
func Resembles(given []byte, name string) bool {
	return bytes.EqualFold(withoutSeparators(given), withoutSeparators([]byte(name)))
}

func withoutSeparators(name []byte) []byte {
	return bytes.ReplaceAll(bytes.ReplaceAll(name, []byte("_"), nil), []byte("-"), nil)
}

// failUnknown refuses the text for an unknown key, whose value begins at the given offset.
func (s *scanner) failUnknown(at int, key []byte, advice string) {
	if !s.failed() {
		shown := key[:min(len(key), shownBytesMax+1)] // one byte more tells Quote that the key is longer
		s.fault = Fault{field: string(shown), reason: advice, at: at, isUnknownKey: true}
	}
}

// misspelling is a key that a client may write in place of a key of a record.
type misspelling struct {
	written []byte // begins in lower case, and matches in any case
	meant   string
	advice  string
}

// misspellings are indexed by their length, because every extra key of a log shipper is looked up here.
var misspellings = func() (byLength [16][]misspelling) {
	for meant, spellings := range map[string][]string{
		record.KeyID:       {"id", "uid", "user", "userId", "user_id"},
		record.KeySegment:  {"segment", "title", "segmentTitle", "segment_title", "segmentName", "segment_name"},
		record.KeySegments: {"segments", "titles"},
		record.KeyExpiry:   {"expiredSegment", "expired_segment", "expiry", "expires", "expiresAt", "expires_at"},
		record.KeyLifetime: {"expiresIn", "expires_in", "expireIn", "lifetime", "ttl"},
		record.KeyRemove:   {"remove"},
	} {
		for _, written := range spellings {
			byLength[len(written)] = append(byLength[len(written)], misspelling{[]byte(written), meant, DidYouMean(meant)})
		}
	}
	return byLength
}()

// lowerCaseBit turns an ASCII letter into lower case.
const lowerCaseBit = 0x20

// misspellingOf returns the misspelling that an unknown key of a record is, or nil.
func misspellingOf(key []byte) *misspelling {
	if len(key) >= len(misspellings) {
		return nil
	}
	candidates := misspellings[len(key)]
	for i := range candidates {
		written := candidates[i].written
		if key[0]|lowerCaseBit == written[0] && bytes.EqualFold(key, written) { // the first letter rules out most keys
			return &candidates[i]
		}
	}
	return nil
}

// unknownKey is the key that the error names if a record may have no unknown keys: the first misspelt key, or else the last.
type unknownKey struct {
	key      []byte
	at       int // of its value; 0: the record has no unknown key
	misspelt *misspelling
}

// advice suggests the key that was meant, unless the record has that key too.
func (u *unknownKey) advice(r *parsedRecord) string {
	if u.misspelt == nil || r.has(u.misspelt.meant) {
		return adviceRecordKeys
	}
	return u.misspelt.advice
}

// has reports whether the record has a key, or the alternative to that key.
func (r *parsedRecord) has(key string) bool {
	switch key {
	case record.KeyID:
		return r.id != nil
	case record.KeySegment, record.KeySegments:
		return r.segment != nil || r.listed
	}
	return r.end != record.End{}
}
