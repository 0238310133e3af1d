package systemtest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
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
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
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

// look checks a view at both ends of the widths, light and dark. go test -artifacts keeps its pictures.
func (b browser) look(view string) {
	b.t.Helper()
	b.until(`[...document.querySelectorAll("input")].every(e => e.labels.length)`)
	for _, scheme := range []string{"light", "dark"} {
		media := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}}
		if _, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, media); err != nil {
			b.t.Fatal(err)
		}
		for _, width := range []int64{360, 2560} {
			b.do(chromedp.EmulateViewport(width, 1300))
			b.until(fmt.Sprintf("innerWidth === %d && document.documentElement.scrollWidth <= innerWidth", width))
			picture, err := chromedp.Run(b.ctx, chromedp.CaptureScreenshot())
			if err != nil {
				b.t.Fatal(err)
			}
			writeText(b.t, string(picture), b.t.ArtifactDir(), fmt.Sprintf("%s-%s-%d.png", view, scheme, width))
		}
	}
}
