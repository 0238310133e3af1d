package api

import (
	"bytes"
	"fmt"
	"strings"

	"headcount/access"
	"headcount/api/internal/encode"
	"headcount/node"
)

// warningOf says which titles of an expression or a watch are not what their sender may take them for; "" if none. An
// opt-out list that is misspelt, or is really a saved audience, excludes nobody. That a single segment is empty
// needs no warning.
func (x *exchange) warningOf(titles []string) string {
	var warnings []string
	for _, title := range titles {
		switch users, err := x.server.service.Count(node.Read{}, []byte(title)); {
		case err != nil || users > 0:
		case x.isSavedName(title):
			warnings = append(warnings, fmt.Sprintf("%q is a saved audience, but stands here for a segment without members: "+
				"use its expression, or keep a segment equal to it with headcount saved sync", title))
		case len(titles) > 1 && x.who.Roles&(access.Read|access.Members) != 0:
			warnings = append(warnings, fmt.Sprintf("the segment %q has no members", title))
		}
	}
	return strings.Join(warnings, "; ")
}

func (x *exchange) isSavedName(title string) bool {
	if x.server.saving == nil {
		return false
	}
	catalog, err := x.server.saving.SavedAudiences(node.Read{}, "")
	if err != nil {
		return false
	}
	a := catalog.Find(title)
	return a != nil && a.Within(x.who.Prefix)
}

// warn adds [exchange.warningOf] to the reply, which is an object.
func (x *exchange) warn(titles ...string) {
	if warning := x.warningOf(titles); warning != "" {
		body := x.ctx.Response.Body()
		end := bytes.LastIndexByte(body, '}')
		x.ctx.Response.SetBodyRaw(append(encode.Text(append(body[:end:end], `,"warning":`...), warning), body[end:]...))
	}
}
