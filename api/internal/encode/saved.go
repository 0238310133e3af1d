package encode

import "headcount/internal/saved"

// Definition appends the keys of a saved audience, without braces.
func Definition(dst []byte, d saved.Definition) []byte {
	dst = Text(append(dst, `"name":`...), d.Name)
	dst = Text(append(dst, `,"q":`...), d.Q)
	dst = Text(append(dst, `,"description":`...), d.Description)
	return Number(dst, `,"updatedAt":`, d.UpdatedAt)
}

func countKeys(dst []byte, c saved.Count) []byte {
	dst = Number(Number(dst, `,"usersCount":`, c.Users), `,"asOf":`, c.AsOf)
	return array(append(dst, `,"emptySegments":`...), c.Empty, Text)
}

// Audiences appends the list of saved audiences, with the counts of those that have one.
func Audiences(dst []byte, all []*saved.Audience, count func(*saved.Audience) (saved.Count, bool)) []byte {
	dst = array(append(dst, `{"audiences":`...), all, func(dst []byte, a *saved.Audience) []byte {
		dst = Definition(append(dst, '{'), a.Definition)
		if c, counted := count(a); counted {
			dst = countKeys(dst, c)
		}
		return append(dst, '}')
	})
	return append(dst, '}')
}

// AudienceCount appends the count of a saved audience.
func AudienceCount(dst []byte, name string, c saved.Count) []byte {
	return append(countKeys(Text(append(dst, `{"name":`...), name), c), '}')
}

// AudienceHistory appends the history of a saved audience.
func AudienceHistory(dst []byte, name string, h saved.History) []byte {
	dst = Text(append(dst, `{"name":`...), name)
	dst = array(append(dst, `,"points":`...), h.Points, func(dst []byte, p saved.Point) []byte {
		dst = Number(Number(dst, `{"at":`, p.At), `,"usersCount":`, p.Users)
		if p.AsOf != p.At {
			dst = Number(dst, `,"countedAt":`, p.AsOf)
		}
		if p.Changed {
			dst = append(dst, `,"changed":true`...)
		}
		if len(p.Empty) > 0 {
			dst = array(append(dst, `,"emptySegments":`...), p.Empty, Text)
		}
		return append(dst, '}')
	})
	return append(array(append(dst, `,"gaps":`...), h.Gaps, appendInt), '}')
}

// UserAudiences appends a user with the names of some audiences.
func UserAudiences(dst, id []byte, in []*saved.Audience) []byte {
	dst = Text(append(dst, `{"ID":`...), string(id))
	dst = array(append(dst, `,"audiences":`...), in, func(dst []byte, a *saved.Audience) []byte { return Text(dst, a.Name) })
	return append(dst, '}')
}
