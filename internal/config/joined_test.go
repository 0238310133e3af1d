package config

import (
	"strings"
	"testing"
)

func TestEntriesOfAListAreNotJoined(t *testing.T) {
	const protected = "write:\n  protected_segments:"
	for text, joined := range map[string]string{
		protected + "\n    - optout\n      - bounced\n":                          "optout - bounced",
		protected + "\r\n    - optout\r\n      bounced\r\n":                      "optout bounced",
		protected + " [é, optout\n    bounced]\n":                                "optout bounced",
		protected + " [\"a b\", a\n    b]\n":                                     "a b",
		"changes:\n  webhooks:\n    - segments:\n      - vip\n       - news\n":   "vip - news",
		"http:\n  origins:\n  - https://a.example\n   - https://b.example\n":     "https://a.example - https://b.example",
		protected + "\n    - optout - bounced # one title\n    - 'a\n      b'\n": "",
		protected + " [é ü, 日本 😀,\tnews,\n    last one]\n":                       "",
	} {
		var said []string
		_, found := parse("cluster.yml", []byte("\ufeff"+text+"nodes:\n  - {id: n1, http: 'h:1', peer: 'h:2', gossip: 'h:3'}\n"))
		for _, p := range found {
			said = append(said, p.Error())
		}
		if joined == "" && said != nil || joined != "" && (len(said) != 1 || !strings.Contains(said[0], `reads "`+joined+`"`)) {
			t.Errorf("%q: %q, want the joined entry %q", text, said, joined)
		}
	}
	if _, err := DefaultWith("write.protected_segments", "[optout\n bounced]"); err == nil {
		t.Error("a setting with a joined entry was accepted")
	}
}
