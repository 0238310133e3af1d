package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/report"
	"headcount/internal/audience"
	"headcount/internal/testenv/population"
)

const rankLimit = 20

// form is what is asked about an audience.
type form uint8

const (
	count   form = iota // its users
	overlap             // the same, of an AND of segments, which GET /segments/overlap answers too
	later               // its users in a week
	ranking             // the segments that they are in most
)

// question is a query whose answer is timed.
type question struct {
	text string
	form form

	query audience.Query
	want  audience.Result
}

// populations holds, by name, the populations that bench audiences and bench grow can measure.
var populations = map[string]struct {
	generate  func(scale float64) *population.Population
	questions []question
}{
	"pair": {population.Pair, []question{
		{text: "RU AND z12XTowIA2", form: overlap},
		{text: "RU OR z12XTowIA2"},
		{text: "RU AND NOT z12XTowIA2"},
		{text: "RU AND z12XTowIA2", form: later},
	}},
	// At full size, s1300 and s1301 have about 10,000 users each, and s1 and s2 three to four million.
	"wide": {population.Wide, []question{
		{text: "s1300 AND s1301", form: overlap},
		{text: "s1300 OR s1301"},
		{text: "s1 AND s2", form: overlap},
		{text: `s1 AND s2 AND NOT SAMPLE(10%, "spring")`},
		{text: "(s1 OR s2) AND NOT s3"},
		{text: "s2*"}, // 1,111 segments
		{text: "s1300", form: ranking},
		{text: "s1", form: ranking},
	}},
}

// answered returns the questions with their right answers.
func answered(questions []question, people *population.Population, filled int64) ([]question, error) {
	questions = slices.Clone(questions)
	queries := make([]audience.Query, len(questions))
	for i, q := range questions {
		expr, err := audience.Parse(q.text)
		if err != nil {
			return nil, err
		}
		queries[i] = audience.Query{Expr: expr, Now: filled, Rank: q.form == ranking}
		if q.form == later { // at a full hour, where a bucket ends
			queries[i].At = time.Unix(filled, 0).Add(7 * 24 * time.Hour).Truncate(time.Hour).Unix()
		}
	}
	for i, want := range people.Answers(filled, queries...) {
		questions[i].query, questions[i].want = queries[i], want
	}
	return questions, nil
}

func (q question) String() string {
	return fmt.Sprintf("%s%s (%s users)", map[form]string{later: "in a week, ", ranking: "ranking of "}[q.form], q.text, report.Grouped(float64(q.want.Users)))
}

// isRight judges a count. The only sample of a question is one that is left out at its end, and may be off by four standard deviations.
func (q question) isRight(users int64) bool {
	last := q.query.Expr.Operands[len(q.query.Expr.Operands)-1]
	all, heldOut := float64(q.want.Users), float64(last.Share)/audience.WholeShare
	return math.Abs(float64(users)-all*(1-heldOut)) <= 4*math.Sqrt(all*heldOut*(1-heldOut))
}

// segmentCount is a line of a ranking.
type segmentCount struct {
	Title      string
	UsersCount int64
}

// top is the right ranking, which leaves out the segments that the expression names.
func (q question) top() (top []segmentCount) {
	for title, users := range q.want.Segments {
		if !q.query.Expr.Operands.Match(title) {
			top = append(top, segmentCount{title, users})
		}
	}
	slices.SortFunc(top, func(a, b segmentCount) int {
		return cmp.Or(cmp.Compare(b.UsersCount, a.UsersCount), cmp.Compare(a.Title, b.Title))
	})
	return top[:min(len(top), rankLimit)]
}

// audienceCall asks the question at /audience.
func (q question) audienceCall() drive.Call {
	path, parameters := "/audience/count?", url.Values{"q": {q.text}}
	switch q.form {
	case later:
		parameters.Set("at", strconv.FormatInt(q.query.At, 10))
	case ranking:
		path = "/audience/segments?"
		parameters.Set("limit", strconv.Itoa(rankLimit))
	}
	top := q.top()
	return drive.Call{Method: fasthttp.MethodGet, Path: path + parameters.Encode(), Check: func(reply []byte) error {
		var got struct {
			UsersCount int64
			Segments   []segmentCount
		}
		if json.Unmarshal(reply, &got) != nil || !q.isRight(got.UsersCount) || !slices.Equal(got.Segments, top) {
			return fmt.Errorf("%s: %s", q, reply)
		}
		return nil
	}}
}

// overlapCall asks for the overlap of the two segments of a question of that form.
func (q question) overlapCall() drive.Call {
	return drive.Call{Method: fasthttp.MethodGet, Path: "/segments/overlap?titles=" + strings.Join(q.query.Expr.Operands.Labels(), ","), Check: func(reply []byte) error {
		var got struct{ Intersection, Union int64 }
		if json.Unmarshal(reply, &got) != nil || got.Intersection != q.want.Users || got.Union != q.want.Sizes[0]+q.want.Sizes[1]-q.want.Users {
			return fmt.Errorf("overlap of %s: %s", q, reply)
		}
		return nil
	}}
}
