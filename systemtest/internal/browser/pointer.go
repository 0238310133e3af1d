//go:build linux

package browser

import (
	"fmt"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
)

// centre scrolls to an element, and returns the middle of where it is drawn.
func (b Tab) centre(selector string) (x, y float64) {
	b.T.Helper()
	b.Until(fmt.Sprintf("document.querySelector(%q)?.checkVisibility()", selector))
	centre := b.Value(fmt.Sprintf(`(e => {
		e.scrollIntoView({block: "center"});
		const box = e.getBoundingClientRect();
		return (box.left + box.width / 2) + " " + (box.top + box.height / 2);
	})(document.querySelector(%q))`, selector))
	if _, err := fmt.Sscan(centre, &x, &y); err != nil {
		b.T.Fatal(err)
	}
	return x, y
}

// Click clicks the mouse where an element is drawn, whether or not the element takes input.
func (b Tab) Click(selector string) {
	b.T.Helper()
	b.Do(chromedp.MouseClickXY(b.centre(selector)))
}

// DoubleClick clicks twice at one point, and waits between the clicks until an expression of JavaScript is true.
func (b Tab) DoubleClick(selector, between string) {
	b.T.Helper()
	x, y := b.centre(selector)
	b.Do(chromedp.MouseClickXY(x, y))
	b.Until(between)
	b.Do(chromedp.MouseClickXY(x, y, chromedp.ClickCount(2)))
}

// AsPhone gives the tab the size and the touch screen of a phone.
func (b Tab) AsPhone() {
	b.T.Helper()
	b.Do(chromedp.EmulateViewport(390, 844, chromedp.EmulateTouch))
}

// Swipe drags a finger from the middle of an element, by a distance in pixels.
func (b Tab) Swipe(selector string, right, down float64) {
	b.T.Helper()
	touch := func(kind input.DispatchTouchEventType, points ...*input.TouchPoint) {
		event := input.DispatchTouchEventParams{Type: kind, TouchPoints: append([]*input.TouchPoint{}, points...)}
		if _, err := chromedp.Call(b.ctx, input.DispatchTouchEvent, event); err != nil {
			b.T.Fatal(err)
		}
	}
	x, y := b.centre(selector)
	touch(input.DispatchTouchEventTypeTouchStart, &input.TouchPoint{X: x, Y: y})
	for _, part := range []float64{0.25, 0.5, 0.75, 1} {
		touch(input.DispatchTouchEventTypeTouchMove, &input.TouchPoint{X: x + part*right, Y: y + part*down})
	}
	touch(input.DispatchTouchEventTypeTouchEnd)
}
