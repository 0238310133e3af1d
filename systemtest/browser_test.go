package systemtest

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
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// browser is a tab of a real Chromium.
type browser struct {
	t   *testing.T
	ctx context.Context
}

func openBrowser(t *testing.T, url string) browser {
	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(installed(t, "chromium")), chromedp.Flag("no-sandbox", os.Geteuid() == 0), chromedp.DisableGPU,
		chromedp.Flag("disable-component-update", true), chromedp.Flag("disable-quic", true), chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("host-resolver-rules", "MAP *.example 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"), chromedp.Env("LANGUAGE=en_US"))
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewExecAllocator(ctx, options...)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	b := browser{t, ctx}
	b.do(chromedp.Navigate(url))
	return b
}

func (b browser) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	if err := chromedp.Do(b.ctx, steps...); err != nil {
		b.t.Fatal(err)
	}
}

// until waits until an expression of JavaScript is true.
func (b browser) until(expression string) {
	b.t.Helper()
	eventually(b.t, 30*time.Second, expression, func() error {
		page, err := chromedp.Run(b.ctx, chromedp.Evaluate[string]("("+expression+`) ? "" : "the page says: " + document.body.innerText.slice(0, 1000)`))
		if page != "" {
			return errors.New(page)
		}
		return err
	})
}

func (b browser) sees(words string) {
	b.t.Helper()
	b.until(fmt.Sprintf("document.body.innerText.includes(%q)", words))
}

// press types into an element; "\r" is Enter. The tests use no mouse.
func (b browser) press(selector, keys string) {
	b.t.Helper()
	b.until(fmt.Sprintf("(e => (e?.focus(), e?.select?.(), e === document.activeElement))(document.querySelector(%q))", selector))
	b.do(chromedp.KeyEvent(keys))
}

// tabTo reaches an element with Tab or Shift+Tab alone, and types there.
func (b browser) tabTo(selector, keys string) {
	b.t.Helper()
	b.until(fmt.Sprintf("document.querySelector(%q)?.checkVisibility()", selector))
	for range 200 {
		switch b.value(fmt.Sprintf(`(e => e === document.activeElement ? "here" :
			e.compareDocumentPosition(document.activeElement) & Node.DOCUMENT_POSITION_FOLLOWING ? "behind" : "ahead")(document.querySelector(%q))`, selector)) {
		case "here":
			b.do(chromedp.KeyEvent(keys))
			return
		case "behind":
			b.do(chromedp.KeyEvent(kb.Tab, chromedp.KeyModifiers(chromedp.ModifierShift)))
		default:
			b.do(chromedp.KeyEvent(kb.Tab))
		}
	}
	b.t.Fatalf("the Tab key does not reach %s", selector)
}

// value returns what an expression of JavaScript gives, as a string.
func (b browser) value(expression string) string {
	b.t.Helper()
	value, err := chromedp.Run(b.ctx, chromedp.Evaluate[string]("String("+expression+")"))
	if err != nil {
		b.t.Fatalf("%s: %v", expression, err)
	}
	return value
}

// shows waits until the elements that a selector finds have exactly these texts.
func (b browser) shows(selector string, texts ...string) {
	b.t.Helper()
	want := strings.Join(texts, "\n")
	eventually(b.t, 30*time.Second, selector, func() error {
		if got := b.value(fmt.Sprintf(`[...document.querySelectorAll(%q)].map(e => e.textContent).join("\n")`, selector)); got != want {
			return fmt.Errorf("it shows %q, want %q", got, want)
		}
		return nil
	})
}

// follow goes to a place in the console, such as #segments/sports.
func (b browser) follow(fragment string) {
	b.t.Helper()
	b.value(fmt.Sprintf("location.hash = %q", fragment))
}

// download returns the file that the page saves under a name when start is called.
func (b browser) download(name string, start func()) (content []byte) {
	b.t.Helper()
	dir := b.t.TempDir()
	allow := cdpbrowser.SetDownloadBehaviorParams{Behavior: cdpbrowser.SetDownloadBehaviorBehaviorAllow, DownloadPath: dir}
	if _, err := chromedp.Call(b.ctx, cdpbrowser.SetDownloadBehavior, allow); err != nil {
		b.t.Fatal(err)
	}
	start()
	eventually(b.t, 30*time.Second, "the download", func() (err error) {
		if content, err = os.ReadFile(filepath.Join(dir, name)); err == nil && len(content) == 0 {
			return errors.New("the file is empty")
		}
		return err
	})
	return content
}

// look checks a view narrow and wide, light and dark. go test -artifacts keeps its pictures.
func (b browser) look(view string) {
	b.t.Helper()
	b.until(`[...document.querySelectorAll("input")].every(e => e.labels.length)`)
	for _, scheme := range []string{"light", "dark"} {
		media := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}}
		if _, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, media); err != nil {
			b.t.Fatal(err)
		}
		for _, width := range []int64{360, 1440} {
			b.do(chromedp.EmulateViewport(width, 1300))
			b.until(fmt.Sprintf("innerWidth === %d && document.documentElement.scrollWidth <= innerWidth", width))
			b.until(`[...document.querySelectorAll(".uplot")].every(e => e.offsetWidth === e.parentElement.clientWidth)`)
			picture, err := chromedp.Run(b.ctx, chromedp.CaptureScreenshot())
			if err != nil {
				b.t.Fatal(err)
			}
			writeText(b.t, string(picture), b.t.ArtifactDir(), fmt.Sprintf("%s-%s-%d.png", view, scheme, width))
		}
	}
}
