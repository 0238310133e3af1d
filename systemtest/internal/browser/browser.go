//go:build linux

// Package browser drives the console in a real Chromium, mostly by keyboard. A test is skipped where Chromium is
// missing, unless CI is set.
package browser

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"headcount/systemtest/internal/harness"
)

// Tab is a tab of a real Chromium.
type Tab struct {
	T   *testing.T
	ctx context.Context
}

// Open starts Chromium, which ends with the test, and loads a page. It resolves only *.example, to loopback.
func Open(t *testing.T, url string, more ...chromedp.ExecAllocatorOption) Tab {
	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(harness.Installed(t, "chromium")), chromedp.Flag("no-sandbox", os.Geteuid() == 0), chromedp.DisableGPU,
		chromedp.Flag("disable-component-update", true), chromedp.Flag("disable-quic", true), chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("host-resolver-rules", "MAP *.example 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"), chromedp.Env("LANGUAGE=en_US"))
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewExecAllocator(ctx, append(options, more...)...)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	b := Tab{t, ctx}
	b.Do(chromedp.Navigate(url))
	return b
}

// NewTab loads a page in another tab of the same browser, and brings that tab to the front.
func (b Tab) NewTab(url string) Tab {
	b.T.Helper()
	ctx, cancel := chromedp.NewContext(b.ctx)
	b.T.Cleanup(cancel)
	tab := Tab{b.T, ctx}
	tab.Do(chromedp.Navigate(url))
	return tab.Front()
}

// Front brings the tab to the front. The console does not refresh a hidden tab.
func (b Tab) Front() Tab {
	b.T.Helper()
	if _, err := chromedp.Call(b.ctx, page.BringToFront, cdp.Empty{}); err != nil {
		b.T.Fatal(err)
	}
	return b
}

// Do runs steps of chromedp, which must succeed.
func (b Tab) Do(steps ...chromedp.Action[chromedp.Void]) {
	b.T.Helper()
	if err := chromedp.Do(b.ctx, steps...); err != nil {
		b.T.Fatal(err)
	}
}

// Until waits until an expression of JavaScript is true.
func (b Tab) Until(expression string) {
	b.T.Helper()
	harness.Eventually(b.T, 30*time.Second, expression, func() error {
		said, err := chromedp.Run(b.ctx, chromedp.Evaluate[string]("("+expression+`) ? "" : "the page says: " + document.body.innerText.slice(0, 1000)`))
		if said != "" {
			return errors.New(said)
		}
		return err
	})
}

// Sees waits until the page has these words.
func (b Tab) Sees(words string) {
	b.T.Helper()
	b.Until(fmt.Sprintf("document.body.innerText.includes(%q)", words))
}

// Press types into an element; "\r" is Enter.
func (b Tab) Press(selector, keys string) {
	b.T.Helper()
	b.Until(fmt.Sprintf("(e => (e?.focus(), e?.select?.(), e === document.activeElement))(document.querySelector(%q))", selector))
	b.Do(chromedp.KeyEvent(keys))
}

// TabTo reaches an element with Tab or Shift+Tab alone, and types there.
func (b Tab) TabTo(selector, keys string) {
	b.T.Helper()
	b.Until(fmt.Sprintf("document.querySelector(%q)?.checkVisibility()", selector))
	for range 200 {
		switch b.Value(fmt.Sprintf(`(e => e === document.activeElement ? "here" :
			e.compareDocumentPosition(document.activeElement) & Node.DOCUMENT_POSITION_FOLLOWING ? "behind" : "ahead")(document.querySelector(%q))`, selector)) {
		case "here":
			b.Do(chromedp.KeyEvent(keys))
			return
		case "behind":
			b.Do(chromedp.KeyEvent(kb.Tab, chromedp.KeyModifiers(chromedp.ModifierShift)))
		default:
			b.Do(chromedp.KeyEvent(kb.Tab))
		}
	}
	b.T.Fatalf("the Tab key does not reach %s", selector)
}

// Value returns what an expression of JavaScript gives, as a string.
func (b Tab) Value(expression string) string {
	b.T.Helper()
	value, err := chromedp.Run(b.ctx, chromedp.Evaluate[string]("String("+expression+")"))
	if err != nil {
		b.T.Fatalf("%s: %v", expression, err)
	}
	return value
}

// Shows waits until the elements that a selector finds have exactly these texts.
func (b Tab) Shows(selector string, texts ...string) {
	b.T.Helper()
	want := strings.Join(texts, "\n")
	harness.Eventually(b.T, 30*time.Second, selector, func() error {
		if got := b.Value(fmt.Sprintf(`[...document.querySelectorAll(%q)].map(e => e.textContent).join("\n")`, selector)); got != want {
			return fmt.Errorf("it shows %q, want %q", got, want)
		}
		return nil
	})
}

// Follow goes to a place in the console, such as #segments/sports.
func (b Tab) Follow(fragment string) {
	b.T.Helper()
	b.Value(fmt.Sprintf("location.hash = %q", fragment))
}

// Download returns the file that the page saves under a name when start is called.
func (b Tab) Download(name string, start func()) (content []byte) {
	b.T.Helper()
	dir := b.T.TempDir()
	allow := cdpbrowser.SetDownloadBehaviorParams{Behavior: cdpbrowser.SetDownloadBehaviorBehaviorAllow, DownloadPath: dir}
	if _, err := chromedp.Call(b.ctx, cdpbrowser.SetDownloadBehavior, allow); err != nil {
		b.T.Fatal(err)
	}
	start()
	harness.Eventually(b.T, 30*time.Second, "the download", func() (err error) {
		if content, err = os.ReadFile(filepath.Join(dir, name)); err == nil && len(content) == 0 {
			return errors.New("the file is empty")
		}
		return err
	})
	return content
}

// unlabelled is an expression for the visible cells with a digit that have neither a label of their own nor a heading
// above them, or that lie beyond the edge of the screen.
const unlabelled = `[...document.querySelectorAll("td")].filter(cell => {
	if (!cell.checkVisibility() || !/\d/.test(cell.innerText) || cell.querySelector("a")) return false;
	const box = cell.getBoundingClientRect();
	if (box.right > innerWidth) return true;
	if (getComputedStyle(cell, "::before").content === JSON.stringify(cell.dataset.title)) return false;
	const heading = cell.closest("table").tHead.rows[0].cells[cell.cellIndex];
	return getComputedStyle(cell).display !== "table-cell" || !heading.checkVisibility();
}).map(cell => cell.outerHTML).join(" ")`

// Look checks a view narrow and wide, light and dark. go test -artifacts keeps its pictures.
func (b Tab) Look(view string) {
	b.T.Helper()
	b.Until(`[...document.querySelectorAll("input, textarea")].every(e => e.labels.length)`)
	var screen []chromedp.EmulateViewportOption
	if b.Value("navigator.maxTouchPoints") != "0" {
		screen = append(screen, chromedp.EmulateTouch)
	}
	for _, scheme := range []string{"light", "dark"} {
		media := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}}
		if _, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, media); err != nil {
			b.T.Fatal(err)
		}
		for _, width := range []int64{360, 1440} {
			b.Do(chromedp.EmulateViewport(width, 1300, screen...))
			b.Until(fmt.Sprintf("innerWidth === %d && document.documentElement.scrollWidth <= innerWidth", width))
			b.Until(`[...document.querySelectorAll(".uplot")].every(e => e.offsetWidth === e.parentElement.clientWidth)`)
			if cells := b.Value(unlabelled); cells != "" {
				b.T.Errorf("%s at %d px has numbers without a label, or off the screen: %.500s", view, width, cells)
			}
			picture, err := chromedp.Run(b.ctx, chromedp.CaptureScreenshot())
			if err != nil {
				b.T.Fatal(err)
			}
			harness.WriteText(b.T, string(picture), b.T.ArtifactDir(), fmt.Sprintf("%s-%s-%d.png", view, scheme, width))
		}
	}
}

// Text returns the text of the first element that a selector finds.
func (b Tab) Text(selector string) string {
	b.T.Helper()
	return b.Value(fmt.Sprintf("document.querySelector(%q).textContent", selector))
}

// SeesTexts waits until the texts of the elements that a selector finds, joined by "|", match a regular expression.
func (b Tab) SeesTexts(selector, pattern string) {
	b.T.Helper()
	b.Until(fmt.Sprintf(`new RegExp(%q).test([...document.querySelectorAll(%q)].map(e => e.textContent).join("|"))`, pattern, selector))
}
