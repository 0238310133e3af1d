package versus

import (
	"bufio"
	"errors"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/parquet-go/parquet-go"
)

const (
	wideSegments   = 1000   // whose sizes fall like 1/n
	widePerUser    = 5      // memberships
	manySegments   = 98_000 // with all others, nearly the most that a cluster can have
	manyPerSegment = 3
)

// inputs are the files of one run, whose sizes follow from the members of the large list.
type inputs struct {
	dir     string
	members int
	seed    uint64
	expiry  time.Time
}

// id returns the ID of a user. IDs begin alike and differ in length, as those of cookies do.
func (in inputs) id(user int) string {
	draw := rand.NewPCG(in.seed, uint64(user))
	return fmt.Sprintf("web-%016x%x", draw.Uint64(), draw.Uint64()>>(4*(user%12)))
}

// watchedMembers is the size of each list that gives events.
func (in inputs) watchedMembers() int { return in.members / 10 }

// list yields every step-th user of a range, with a title.
func (in inputs) list(title string, first, count, step int) iter.Seq2[string, string] {
	return func(yield func(id, title string) bool) {
		for user := first; user < first+count && yield(in.id(user), title); {
			user += step
		}
	}
}

func (in inputs) wide(yield func(id, title string) bool) {
	draw := rand.New(rand.NewPCG(in.seed, 0))
	for user := range in.members / widePerUser {
		var held []int
		for id := in.id(user); len(held) < widePerUser; {
			if segment := int(math.Pow(wideSegments, draw.Float64())); !slices.Contains(held, segment) {
				if held = append(held, segment); !yield(id, fmt.Sprint("s", segment)) {
					return
				}
			}
		}
	}
}

func (in inputs) many(yield func(id, title string) bool) {
	for user := range manyPerSegment * min(manySegments, in.members/10) {
		if !yield(in.id(user+in.members/2), fmt.Sprint("many-", user/manyPerSegment)) {
			return
		}
	}
}

func (in inputs) write() error {
	n, half := in.members, in.members/2
	return errors.Join(
		in.writeCSV("list.csv", in.list("vip", 0, n, 1)),
		in.writeCSV("next.csv", in.list("vip", n/50, n, 1)),
		in.writeCSV("wide.csv", in.wide),
		in.writeCSV("optout.csv", in.list("optout", 0, n, 7)),
		in.writeCSV("many.csv", in.many),
		in.writeCSV("fed.csv", in.list("fed", half, in.watchedMembers(), 1)),
		in.writeCSV("hooked.csv", in.list("hooked", half, in.watchedMembers(), 1)),
		in.writeCSV("columns.csv", in.list("columns", half, n/5, 1)),
		in.writeParquet("columns.parquet", in.list("columns", half, n/5, 1)),
		in.writeIDs("leavers.csv", in.list("", n/10, n/10, 1)),
		in.writeIDs("some.csv", in.list("", 0, n/5, 1)),
	)
}

func (in inputs) writeCSV(name string, rows iter.Seq2[string, string]) error {
	expiry := in.expiry.UTC().Format(time.RFC3339)
	return in.writeLines(name, "id,segment,expired_segment", rows, func(id, title string) string { return id + "," + title + "," + expiry })
}

func (in inputs) writeIDs(name string, rows iter.Seq2[string, string]) error {
	return in.writeLines(name, "id", rows, func(id, _ string) string { return id })
}

func (in inputs) writeLines(name, header string, rows iter.Seq2[string, string], line func(id, title string) string) error {
	file, err := os.Create(filepath.Join(in.dir, name))
	if err != nil {
		return err
	}
	out := bufio.NewWriter(file)
	fmt.Fprintln(out, header)
	for id, title := range rows {
		fmt.Fprintln(out, line(id, title))
	}
	return errors.Join(out.Flush(), file.Sync(), file.Close())
}

func (in inputs) writeParquet(name string, rows iter.Seq2[string, string]) error {
	type row struct {
		ID      string    `parquet:"id"`
		Segment string    `parquet:"segment,dict"`
		Expiry  time.Time `parquet:"expired_segment"`
	}
	var all []row
	for id, title := range rows {
		all = append(all, row{id, title, in.expiry})
	}
	return parquet.WriteFile(filepath.Join(in.dir, name), all, parquet.Compression(&parquet.Snappy))
}
