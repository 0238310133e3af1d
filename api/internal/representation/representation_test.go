package representation

import (
	"bytes"
	"testing"
)

func TestTheSameBodyIsRepresentedOnce(t *testing.T) {
	var last Last
	body := bytes.Repeat([]byte("x"), 5000)
	first := last.Of(body)
	if last.Of(body) != first || last.Of(body[:4999]) == first || last.Of(bytes.Clone(body)).tag != first.tag {
		t.Error("representations are not of their bodies")
	}
	if last.Of(nil).tag == "" {
		t.Error("an empty body has no tag")
	}
}
