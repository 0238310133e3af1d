package draft

import (
	"strings"
	"testing"
	"unicode/utf8"

	"headcount/internal/record"
	"headcount/internal/upload"
)

func TestOnlyTitlesOfDraftsAreTakenForSuch(t *testing.T) {
	id := ID{0xdeadbeef, 100_000}
	for _, segment := range []string{"vip", "a.new-", strings.Repeat("я", record.NameBytesMax/2), id.Title("vip")} {
		title := id.Title(segment)
		if got, ok := Parse(title); !ok || got != id || len(title) > record.NameBytesMax || !utf8.ValidString(title) {
			t.Errorf("%q is read as %v, %v", title, got, ok)
		}
		for i := range len(title) {
			if other := title[:i] + "7" + title[i+1:]; other != title {
				if _, ok := Parse(other); ok {
					t.Errorf("%q is taken for a draft", other)
				}
			}
		}
	}
	for _, title := range []string{"", "vip", "vip.new-", "vip.new-K3QX7A2M", "vip.new-CUSTOMERSOFTODAY", "vip.new-AAAAAAAAAA======"} {
		if _, ok := Parse(title); ok {
			t.Errorf("%q is taken for a draft", title)
		}
	}
}

func TestADraftIsSpentByItselfAndByLaterOnesOfItsImport(t *testing.T) {
	keys := []string{"ffffffffffffffffffffffff", ID{7, 16}.Mark() + "0123", ID{9, 0}.Mark()}
	for id, want := range map[ID]bool{{7, 9}: true, {7, 16}: true, {7, 17}: false, {6, 0}: false, {9, 0}: true, {9, 1}: false, {0xffffffff, 0}: false} {
		if got := id.IsSpent(keys); got != want {
			t.Errorf("%v is spent: %v", id, got)
		}
	}
}

func TestWhoseDraftATitleIs(t *testing.T) {
	for title, want := range map[string]Owner{
		"vip":                          Nobody,
		"vip.new-CUSTOMERSOFTODAY":     Nobody,
		".resync-":                     Nobody,
		First().Title("vip"):           Import,
		First().Title(".resync-"):      Import,
		For(upload.NewID(true), "vip"): Upload,
		ForResync():                    Resync,
	} {
		if got := OwnerOf(title); got != want || OfClient(title) != (want == Import || want == Upload) {
			t.Errorf("%q has the owner %d, want %d; of a client: %t", title, got, want, OfClient(title))
		}
	}
}
