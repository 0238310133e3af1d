package draft

import "strings"

// Within reports whether a title lies within the prefix of a token. A draft lies within the prefix if the segment that it
// will replace does. The draft of a resync may be for any segment, so it lies within no prefix.
func Within(title, prefix string) bool {
	switch {
	case prefix == "":
		return true
	case !strings.HasPrefix(title, prefix):
		return false
	case OfClient(title):
		return len(prefix) <= len(title)-len(infix)-codeBytes
	}
	return OwnerOf(title) != Resync
}

// MayBeOne reports cheaply whether a title may be a draft's. It is true for every draft, and for few other titles.
func MayBeOne(title []byte) bool {
	cut := len(title) - codeBytes
	return cut >= len(infix) && string(title[cut-len(infix):cut]) == infix || len(title) == len(resyncPrefix)+resyncRandomBytes && title[0] == resyncPrefix[0]
}
