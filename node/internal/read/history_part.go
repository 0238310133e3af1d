package read

import (
	"errors"
	"slices"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"headcount/internal/draft"
	"headcount/internal/wire"
)

// historyPart has the rows of each tick that was asked for, up to the tick at which it is full.
type historyPart []tickRows

// add adds a shard's part, and keeps the first historyPartRows rows.
func (p *historyPart) add(part historyPart) {
	var both historyPart
	for i, room := 0, historyPartRows; room > 0 && i < max(len(*p), len(part)); i++ {
		both = append(both, p.at(i).plus(part.at(i), room))
		room -= len(both[i].Titles)
	}
	*p = both
}

func (p *historyPart) at(tick int) tickRows {
	if tick >= len(*p) {
		return tickRows{}
	}
	return (*p)[tick]
}

func (p *historyPart) rows() (rows int) {
	for _, tick := range *p {
		rows += len(tick.Titles)
	}
	return rows
}

// CodecEncodeSelf implements [codec.Selfer]. As with [userRows], a part is one string of package wire: the number of its ticks, and
// for each the number of its rows, with the title and the count of each.
func (p *historyPart) CodecEncodeSelf(e *codec.Encoder) {
	const usualRowBytes = 32
	b := wire.Append(make([]byte, 0, len(*p)+p.rows()*usualRowBytes), uint64(len(*p)))
	for _, tick := range *p {
		b = wire.Append(b, uint64(len(tick.Titles)))
		for i, title := range tick.Titles {
			b = wire.Append(wire.AppendText(b, title), uint64(tick.Counts[i]))
		}
	}
	e.MustEncode(b)
}

// CodecDecodeSelf implements [codec.Selfer], whose caller turns a panic into an error.
func (p *historyPart) CodecDecodeSelf(d *codec.Decoder) {
	var f wire.Reader
	d.MustDecode(&f.Rest)
	text := string(f.Rest) // all titles share it
	*p = make(historyPart, f.Length())
	for tick := range *p {
		rows := f.Length()
		titles, counts := make([]string, rows), make([]int64, rows)
		for i := range rows {
			titles[i] = textIn(text, &f)
			counts[i] = int64(f.Number())
		}
		(*p)[tick] = tickRows{titles, counts}
	}
	if f.Damaged {
		panic(errors.New("a part of the history is damaged"))
	}
}

// tickRows are sorted titles with their counts. The slices may be a machine's, and are never modified.
type tickRows struct {
	Titles []string
	Counts []int64
}

// plus merges the rows of two shards, and returns the first limit of them.
func (a tickRows) plus(b tickRows, limit int) tickRows {
	if len(a.Titles) == 0 {
		end := min(len(b.Titles), limit)
		return tickRows{b.Titles[:end], b.Counts[:end]}
	}
	most := min(len(a.Titles)+len(b.Titles), limit)
	sum := tickRows{make([]string, 0, most), make([]int64, 0, most)}
	for i, j := 0, 0; len(sum.Titles) < limit && (i < len(a.Titles) || j < len(b.Titles)); {
		switch {
		case j == len(b.Titles) || i < len(a.Titles) && a.Titles[i] < b.Titles[j]:
			sum.append(a.Titles[i], a.Counts[i])
			i++
		case i == len(a.Titles) || a.Titles[i] != b.Titles[j]:
			sum.append(b.Titles[j], b.Counts[j])
			j++
		default:
			sum.append(a.Titles[i], a.Counts[i]+b.Counts[j])
			i, j = i+1, j+1
		}
	}
	return sum
}

func (a *tickRows) append(title string, count int64) {
	a.Titles, a.Counts = append(a.Titles, title), append(a.Counts, count)
}

func (a tickRows) withoutDrafts() (rest tickRows) {
	if !slices.ContainsFunc(a.Titles, isDraft) {
		return a
	}
	for i, title := range a.Titles {
		if !isDraft(title) {
			rest.append(title, a.Counts[i])
		}
	}
	return rest
}

func isDraft(title string) bool { return draft.OwnerOf(title) != draft.Nobody }
