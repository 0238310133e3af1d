package versus

import (
	"context"
	"os"
	"os/exec"

	"github.com/chromedp/chromedp"

	"headcount/client"
)

const consoleJob = "the console's first page"

// BrowserMissing says what has to be installed to time the console, or "".
func BrowserMissing() string {
	if _, err := exec.LookPath("chromium"); err != nil {
		return "Chromium (package chromium)"
	}
	return ""
}

// browser is a headless Chromium that resolves no name.
type browser struct {
	tab  context.Context
	stop func()
}

func (b *browser) close() {
	if b != nil {
		b.stop()
	}
}

// startBrowser also writes a membership, so that no node has the list ready.
func (s *site) startBrowser(ctx context.Context) error {
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath("chromium"), chromedp.Flag("no-sandbox", os.Geteuid() == 0),
		chromedp.DisableGPU, chromedp.Flag("disable-component-update", true), chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"))
	process, stopProcess := chromedp.NewExecAllocator(ctx, options...)
	tab, closeTab := chromedp.NewContext(process)
	s.browser = &browser{tab, func() { closeTab(); stopProcess() }}
	if err := chromedp.Do(tab, chromedp.Navigate("about:blank")); err != nil {
		return err
	}
	_, err := s.client.Put(ctx, client.Membership{ID: s.id(s.members / 2), Segment: "columns", Expiry: client.At(s.expiry.AddDate(0, 0, 1))})
	return err
}

// loadConsole waits until the list of segments shows the largest, which is vip unless that was synced to now and emptied.
func (s *site) loadConsole(ctx context.Context) error {
	if err := chromedp.Do(s.browser.tab, chromedp.Navigate(s.cluster.URLs()[0]+"/console")); err != nil {
		return err
	}
	return s.await(ctx, func() (bool, error) {
		return chromedp.Run(s.browser.tab, chromedp.Evaluate[bool](`[...document.querySelectorAll("tbody a")].some(a => ["now", "vip"].includes(a.textContent))`))
	})
}
