package draft

import (
	"crypto/sha256"
	"fmt"

	"headcount/internal/upload"
)

// ofUpload is set in the number of an upload's draft. All other bits of the [ID] come from the upload's ID.
const ofUpload = 1 << 23

// For returns the title of an upload's draft for a segment.
func For(u upload.ID, segment string) string {
	if len(segment) > baseBytesMax { // long titles may differ only in the part that is cut
		const hashBytes = 8
		sum := sha256.Sum256([]byte(segment))
		segment = fmt.Sprintf("%s%x", segment[:baseBytesMax-2*hashBytes], sum[:hashBytes])
	}
	return ID{uint32(u / ofUpload), uint32(ofUpload + u%ofUpload)}.Title(segment)
}

// UploadOf returns the upload whose draft has this title, or 0 if there is no such upload.
func UploadOf(title string) upload.ID {
	id, ok := Parse(title)
	if !ok || id.number < ofUpload {
		return 0
	}
	return upload.ID(id.run)*ofUpload + upload.ID(id.number-ofUpload)
}
