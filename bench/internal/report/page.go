package report

import (
	"bytes"
	_ "embed"
	"fmt"
	"html/template"
	"math"
	"strings"

	"headcount/bench/internal/drive"
)

// Page is what the HTML file of a load has. It needs nothing from elsewhere.
type Page struct {
	Text   string // what the terminal shows
	Charts []*chart
}

// chart is figures over time. The upright axis is logarithmic.
type chart struct {
	Title    string
	Lines    []line
	from, to float64 // powers of ten
	seconds  float64
}

type line struct {
	Name, Colour string
	points       []drive.Point
}

// The size of a chart, in pixels, and of what is left free for its marks.
const (
	chartWidth, chartHeight = 900, 260
	chartLeft, chartBottom  = 80, 30
)

//go:embed page.html
var pageText string

var pageTemplate = template.Must(template.New("page").Parse(pageText))

// Write draws the page of a report to a file.
func (p *Page) Write(path string, r Report) error {
	var text, out bytes.Buffer
	r.Print(&text)
	p.Text = text.String()
	if err := pageTemplate.Execute(&out, p); err != nil {
		return fmt.Errorf("making the page: %w", err)
	}
	return writeFile(path, out.Bytes())
}

// AddRun draws how much was done, and how long it took, by the cluster and by the handler that
// does nothing, which may be nil.
func (p *Page) AddRun(name string, cluster, empty *drive.Series) {
	rate := &chart{Title: name + ": writes/s"}
	latency := &chart{Title: name + ": latency in ms"}
	rate.add(line{"cluster", "#1f5fa8", cluster.Rates()})
	latency.add(line{"p50", "#1f5fa8", cluster.Latencies(50)})
	latency.add(line{"p99", "#e08214", cluster.Latencies(99)})
	latency.add(line{"max", "#b2182b", cluster.Latencies(100)})
	if empty != nil {
		rate.add(line{"empty handler", "#999999", empty.Rates()})
		latency.add(line{"empty handler, p50", "#999999", empty.Latencies(50)})
		latency.add(line{"empty handler, p99", "#bbbbbb", empty.Latencies(99)})
	}
	p.Charts = append(p.Charts, rate, latency)
}

func (c *chart) add(l line) {
	c.Lines = append(c.Lines, l)
	for _, at := range l.points {
		power := math.Log10(max(at.Value, 0.001))
		if c.to == c.from {
			c.from, c.to = math.Floor(power), math.Floor(power)+1
		}
		c.from, c.to = min(c.from, math.Floor(power)), max(c.to, math.Ceil(power))
		c.seconds = max(c.seconds, at.Second)
	}
}

// SVG draws the chart. There is nothing in it but numbers and words of this file.
func (c *chart) SVG() template.HTML {
	x := func(second float64) float64 { return chartLeft + second/max(c.seconds, 0.1)*(chartWidth-chartLeft-20) }
	y := func(power float64) float64 { return 10 + (c.to-power)/max(c.to-c.from, 1)*(chartHeight-chartBottom-10) }
	var b strings.Builder
	fmt.Fprintf(&b, `<svg viewBox="0 0 %d %d" width="100%%" role="img">`, chartWidth, chartHeight)
	for power := c.from; power <= c.to; power++ {
		fmt.Fprintf(&b, `<line class="grid" x1="%d" x2="%d" y1="%.1f" y2="%.1f"/><text x="%d" y="%.1f" text-anchor="end">%g</text>`,
			chartLeft, chartWidth, y(power), y(power), chartLeft-6, y(power)+4, math.Pow(10, power))
	}
	for i := range 6 {
		second := c.seconds * float64(i) / 5
		fmt.Fprintf(&b, `<text x="%.1f" y="%d" text-anchor="middle">%.1f s</text>`, x(second), chartHeight-8, second)
	}
	for _, l := range c.Lines {
		for _, at := range l.points {
			fmt.Fprintf(&b, `<circle r="2" fill="%s" cx="%.1f" cy="%.1f"/>`, l.Colour, x(at.Second), y(math.Log10(max(at.Value, 0.001))))
		}
	}
	b.WriteString("</svg>")
	return template.HTML(b.String())
}
