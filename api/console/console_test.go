package console

import (
	"io/fs"
	"regexp"
	"strings"
	"testing"
)

// Browsers refuse a module or a style sheet of another type.
func TestEveryFileHasAType(t *testing.T) {
	files, err := fs.ReadDir(page, "page")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		if content, contentType, ok := File(file.Name()); !ok || len(content) == 0 || !strings.HasPrefix(contentType, "text/") {
			t.Errorf("%s: %d bytes of type %q, found %t", file.Name(), len(content), contentType, ok)
		}
	}
}

// There is no build step that would notice a wrong name.
func TestAllThatThePageLoadsIsThere(t *testing.T) {
	reference := regexp.MustCompile(`(?:src=|href=|from |import )["'](?:\./|console/)?([\w.-]+\.(?:js|css))["']`)
	loaded := map[string]bool{}
	var load func(name string)
	load = func(name string) {
		content, _, ok := File(name)
		if loaded[name] = true; !ok {
			t.Errorf("%q is missing", name)
		}
		for _, match := range reference.FindAllStringSubmatch(string(content), -1) {
			if !loaded[match[1]] {
				load(match[1])
			}
		}
	}
	load("")
	scripts, err := fs.Glob(page, "page/*.js")
	if err != nil {
		t.Fatal(err)
	}
	for _, script := range scripts {
		if !loaded[strings.TrimPrefix(script, "page/")] {
			t.Errorf("nothing loads %s", script)
		}
	}
}

func TestOnlyFilesOfThePageAreFound(t *testing.T) {
	for _, name := range []string{"missing.js", ".", "../console.go", "../page/index.html", "/index.html"} {
		if _, _, ok := File(name); ok {
			t.Errorf("%q is found", name)
		}
	}
}
