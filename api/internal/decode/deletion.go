package decode

import "headcount/internal/record"

const adviceDeleted = `it marks the row as deleted, but the user would be added: send "remove":true to end the membership, or leave the key out`

// saysDeleted steps over the value of a key that may mark a deleted row, and reports whether it does.
func (s *scanner) saysDeleted(mark record.Mark) bool {
	start, first := s.at, s.peek()
	if first == '"' {
		return mark.SaysDeleted(s.text(""))
	}
	s.skipValue(arrayDepthMax)
	return first != '{' && first != '[' && mark.SaysDeleted(s.data[start:s.at])
}
