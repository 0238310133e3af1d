package cli

import (
	"encoding/json"
	"io"
	"unicode/utf8"

	"headcount/client"
	"headcount/internal/printable"
)

// userPrinter prints the result of a lookup, a batch of users at a time. It gets at least one batch.
type userPrinter interface {
	print([]client.User) error
	end() error
}

// userJSON prints all users as the reply to one request.
type userJSON struct {
	to    io.Writer
	users int
}

func (p *userJSON) print(users []client.User) error {
	var text []byte
	for _, user := range users {
		before := ","
		if p.users == 0 {
			before = `{"users":[`
		}
		encoded, _ := json.Marshal(user) // strings and numbers cannot fail
		text = append(append(text, before...), encoded...)
		p.users++
	}
	_, err := p.to.Write(text)
	return err
}

func (p *userJSON) end() error {
	rest := "]}\n"
	if p.users == 0 {
		rest = `{"users":[` + rest
	}
	_, err := io.WriteString(p.to, rest)
	return err
}

// userTable prints a row for each membership. It cannot know the longest names in advance, so its columns widen as they come.
type userTable struct {
	to                  io.Writer // it need not escape
	idWidth, titleWidth int       // in characters; 0 before the header
	text                []byte
}

func (t *userTable) print(users []client.User) error {
	isFirst := t.idWidth == 0
	t.widen(users)
	if t.text = t.text[:0]; isFirst {
		t.text = append(appendCell(appendCell(t.text, "ID", t.idWidth), "SEGMENT", t.titleWidth), "EXPIRES\n"...)
	}
	var id []byte
	for _, user := range users {
		id = appendCell(id[:0], printable.Line(user.ID), t.idWidth)
		for _, s := range user.Segments {
			t.text = appendCell(append(t.text, id...), printable.Line(s.Title), t.titleWidth)
			t.text = append(appendExpiry(t.text, s.Expiry), '\n')
		}
	}
	_, err := t.to.Write(t.text)
	return err
}

func (t *userTable) widen(users []client.User) {
	t.idWidth, t.titleWidth = max(t.idWidth, len("ID")), max(t.titleWidth, len("SEGMENT"))
	for _, user := range users {
		if len(user.Segments) > 0 {
			t.idWidth = max(t.idWidth, utf8.RuneCountInString(printable.Line(user.ID)))
		}
		for _, s := range user.Segments {
			t.titleWidth = max(t.titleWidth, utf8.RuneCountInString(printable.Line(s.Title)))
		}
	}
}

func (t *userTable) end() error { return nil }

// appendCell pads a text as [aligned] does.
func appendCell(dst []byte, text string, width int) []byte {
	const gap = 2
	dst = append(dst, text...)
	for range width + gap - utf8.RuneCountInString(text) {
		dst = append(dst, ' ')
	}
	return dst
}
