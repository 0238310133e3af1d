package read

import (
	"math/rand"
	"reflect"
	"testing"
	"testing/quick"

	"headcount/fsm"
	"headcount/internal/audience"
	"headcount/pg/pglayout"
)

// wantUnchanged packs a message, and wants it back whole, and an error for the first half of it.
func wantUnchanged[T any](t *testing.T, sent T) {
	t.Helper()
	encoded, err := marshalPack(&sent)
	var got T
	if err == nil {
		err = unmarshalPack(encoded, &got)
	}
	if err != nil || !reflect.DeepEqual(got, sent) {
		t.Fatalf("%T: sent %+v, got %+v, %v", sent, sent, got, err)
	}
	if unmarshalPack(encoded[:len(encoded)/2], new(T)) == nil {
		t.Errorf("%T: half of the message was accepted", sent)
	}
}

func wantRandomUnchanged[T any](t *testing.T) {
	t.Helper()
	for seed := range int64(5) {
		v, _ := quick.Value(reflect.TypeFor[T](), rand.New(rand.NewSource(seed)))
		wantUnchanged(t, v.Interface().(T))
	}
}

func (query[Q, A]) testRequest(t *testing.T) { wantRandomUnchanged[queryRequest[Q]](t) }
func (query[Q, A]) testReply(t *testing.T)   { wantRandomUnchanged[queryReply[A]](t) }

func TestQueriesKeepAllFieldsInMessagePack(t *testing.T) {
	for _, k := range []interface{ testRequest(*testing.T) }{
		userQuery, usersQuery, countsAtQuery, forecastQuery, historyQuery, ticksQuery, figuresQuery, overlapQuery, freezeQuery,
		passQuery, expiriesQuery, uploadQuery, censusQuery, savedHistoryQuery, historyPartQuery,
	} {
		k.testRequest(t)
	}
	for _, k := range []interface{ testReply(*testing.T) }{
		userQuery, countsAtQuery, forecastQuery, historyQuery, ticksQuery, figuresQuery, overlapQuery, audienceQuery, freezeQuery,
		passQuery, backlogQuery, holdingsQuery, expiriesQuery, pendingQuery, uploadQuery, censusQuery, savedHistoryQuery,
	} {
		k.testReply(t)
	}
	e, err := audience.Parse(`a AND NOT "b c"`)
	if err != nil {
		t.Fatal(err)
	}
	progress := pglayout.Progress{0: {Done: 1, Begun: 3, Through: 2}, 7: {}, 8: {Through: 5}, 9: {}}
	wantUnchanged(t, queryRequest[audienceOf]{Question: audienceOf{Expr: e, Now: 1, At: 2, Rank: true}})
	wantUnchanged(t, holdingsOf{1, 2, []byte("users"), audience.Segments("a")})
	wantUnchanged(t, backlogOf{progress, audience.Segments("a", ""), true, true})
	wantUnchanged(t, pendingOf{progress, 1, audience.Operands{audience.Titled("a*"), {Kind: audience.Category, Name: "a"}, {Kind: audience.Sample, Name: "b", Share: 1}}, 2})
	wantUnchanged(t, []censusOf{{Cursors: nil}, {Cursors: []uint64{}}})
	wantUnchanged(t, queryReply[userRows]{Answer: userRows{nil, {{Expiry: 5}, {Segment: "ä", Expiry: fsm.Never}}, nil, {{Segment: "b", Expiry: 1}}}})
	wantUnchanged(t, queryReply[historyPart]{Answer: historyPart{{[]string{"a", "ä"}, []int64{1, 1 << 40}}, {[]string{}, []int64{}}}})
}

func TestDamagedPackedMessagesAreErrors(t *testing.T) {
	for _, test := range []struct{ sent, into any }{
		{audienceText{Expr: "NOT a"}, new(audienceOf)},
		{[]byte{1, 1, 1, 9, 'a'}, new(userRows)},
		{[]byte{0xff, 0xff, 0xff, 0x7f, 0}, new(userRows)},
		{[]byte{1, 2, 1, 'a', 1}, new(historyPart)},
	} {
		encoded, err := marshalPack(test.sent)
		if err != nil || unmarshalPack(encoded, test.into) == nil {
			t.Errorf("%v was taken for %+v, %v", test.sent, test.into, err)
		}
	}
}

// A node of 0.7.0 has titles where this one has operands.
func TestSegmentsTravelAsTitles(t *testing.T) {
	type former struct{ Titles []string }
	for _, q := range []any{&holdingsOf{Operands: audience.Segments("a", "")}, &backlogOf{Operands: audience.Segments("a", "")}, &pendingOf{Operands: audience.Segments("a", "")}} {
		var there former
		sent, _ := marshalPack(q)
		if err := unmarshalPack(sent, &there); err != nil || !reflect.DeepEqual(there.Titles, []string{"a", ""}) {
			t.Errorf("%T arrives as %q, %v", q, there.Titles, err)
		}
		back := reflect.New(reflect.TypeOf(q).Elem()).Interface()
		sent, _ = marshalPack(there)
		if err := unmarshalPack(sent, back); err != nil || !reflect.DeepEqual(back, q) {
			t.Errorf("titles arrive as %+v, %v", back, err)
		}
	}
}
