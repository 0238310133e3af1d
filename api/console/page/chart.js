import { counted, h, instant, show } from "./dom.js";

/** @typedef {{at: number, usersCount: number, countedAt?: number}} Point */
/** @typedef {{at: number, usersCount: number | null, changed?: boolean, countedAt?: number}} Plotted A null breaks the line, and a change is marked. */

const height = 260;
const margin = 44; // on both sides, for half of a time label
const tapWidthMax = 12; // a finger that moves less has only tapped, to read a count
const dotsMax = 40; // a line with more points is drawn without dots

const colour = (/** @type {string} */ name) => () => getComputedStyle(document.documentElement).getPropertyValue(name);

/**
 * @param {unknown} _
 * @param {number[]} ticks
 */
function countLabels(_, ticks) {
  // Short labels such as 1.2M, unless they would read alike.
  const short = ticks.map((n) => n.toLocaleString([], { notation: "compact", maximumFractionDigits: 2 }));
  return new Set(short).size === ticks.length ? short : ticks.map((n) => n.toLocaleString());
}

/** @type {import("uplot").Axis.DynamicValues} */
function timeLabels(_plot, ticks, _axis, _space, seconds) {
  const format = (/** @type {number} */ at, /** @type {Intl.DateTimeFormatOptions} */ options) => new Date(at * 1000).toLocaleString([], options);
  if (seconds >= 28 * 86400) return ticks.map((at) => format(at, { month: "short", year: "numeric" }));
  const days = ticks.map((at) => format(at, { month: "short", day: "numeric" }));
  if (seconds >= 86400) return days;
  return ticks.map((at, i) => format(at, { timeStyle: seconds < 60 ? "medium" : "short" }) + (days[i] === days[i - 1] ? "" : "\n" + days[i]));
}

/**
 * selectByTouch lets a finger select a stretch, as uPlot lets the mouse. The style sheet leaves vertical drags to the browser.
 * @param {import("uplot")} plot
 */
function selectByTouch(plot) {
  const { over } = plot;
  let start = 0;
  const x = (/** @type {PointerEvent} */ event) => Math.max(0, Math.min(event.clientX - over.getBoundingClientRect().left, over.clientWidth));

  /** @type {(end: number, isFinal: boolean) => void} */
  function select(end, isFinal) {
    const width = Math.abs(end - start);
    plot.setSelect({ left: Math.min(start, end), width: width < tapWidthMax ? 0 : width, top: 0, height: over.clientHeight }, isFinal);
  }

  /** @type {(handle: (x: number) => void) => (event: PointerEvent) => void} */
  const onTouch = (handle) => (event) => {
    if (event.pointerType === "touch" && event.isPrimary) handle(x(event));
  };
  over.onpointerdown = onTouch((x) => (start = x));
  over.onpointermove = onTouch((x) => select(x, false));
  over.onpointerup = onTouch((x) => select(x, true));
  over.onpointercancel = onTouch(() => select(start, false));
}

/**
 * newChart draws users over time, and zooms by mouse, finger, buttons and keys.
 * @param {string} name
 * @param {boolean} forecast a forecast is dashed and stands on zero, while a history fills the height with its changes
 */
export function newChart(name, forecast) {
  /** @type {[number, number]} */
  let whole = [0, 1];
  let spanMin = 1; // zooming ends while a few points are in view
  /** @type {[number, number] | undefined} */
  let zoomed;
  /** @type {Plotted[]} */
  let drawn = [];

  const hint = "Drag across the chart to zoom in.";
  const canvas = h("div", { class: "chart", tabindex: 0, role: "application", "aria-label": `${name}. The keys + and − zoom, the arrow keys move, and 0 resets. The table below has the numbers.`, onkeydown });
  const caption = h("small", { role: "status" }, hint);
  const reading = h("small", { class: "reading", "aria-hidden": "true" });
  const button = (/** @type {string} */ label, /** @type {string} */ text, /** @type {() => void} */ onclick) => h("button", { "aria-label": label, onclick }, text);
  const element = h("div", { class: "plot" }, reading, canvas, h("div", { class: "zoom" }, caption,
    h("div", { class: "choices" }, button("Zoom in", "+", () => move(0.5, 0)), button("Zoom out", "−", () => move(2, 0)), button("Reset the zoom", "Reset", () => zoom(...whole)))));

  const axis = { stroke: colour("--faint"), font: "12px system-ui, sans-serif", ticks: { show: false }, grid: { stroke: colour("--line"), width: 1 } };
  const plot = new uPlot({
    width: 300,
    height,
    padding: [12, margin, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { setScale: false }, bind: { dblclick: () => () => (zoom(...whole), null) } },
    scales: {
      y: {
        range(_, least, most) {
          const room = Math.max(0.08 * (most - (forecast ? 0 : least)), 1);
          return [forecast ? 0 : Math.max(0, least - room), most + room];
        },
      },
    },
    axes: [
      { ...axis, grid: { show: false }, space: 90, size: 42, values: timeLabels },
      {
        ...axis,
        incrs: Array.from({ length: 11 }, (_, power) => [1, 2, 5].map((n) => n * 10 ** power)).flat(),
        space: 40,
        size: (_, labels) => Math.max(margin, ...(labels ?? []).map((text) => 16 + 8 * text.length)),
        values: countLabels,
      },
    ],
    series: [{}, {
      stroke: colour("--accent"),
      width: 2,
      ...(forecast && { dash: [8, 6], fill: colour("--tint") }),
      points: { size: 6, fill: colour("--accent"), show: (_plot, _series, first, last) => !forecast && last - first < dotsMax, filter: (_plot, _series, all) => (all ? null : alone()) },
    }],
    hooks: {
      drawAxes: [markChanges],
      setSelect: [({ select: { left, width } }) => {
        if (width > 0) zoom(plot.posToVal(left, "x"), plot.posToVal(left + width, "x"));
        plot.setSelect({ left: 0, top: 0, width: 0, height: 0 }, false);
      }],
      setCursor: [({ cursor: { idx }, data: [times, counts] }) => {
        show(reading, idx == null ? [] : [h("strong", {}, counts[idx] == null ? "Not counted" : counted(counts[idx], "user")), " on " + instant(times[idx]), drawn[idx]?.countedAt ? ", recorded late" : "", drawn[idx]?.changed ? ", definition changed" : ""]);
      }],
    },
  }, [[], []], canvas);

  selectByTouch(plot);

  // uPlot labels round times, of which fewer than two may be in view. Then both ends are labelled.
  const roundTimes = /** @type {(...args: unknown[]) => number[]} */ (plot.axes[0].splits);
  plot.axes[0].splits = (self, index, from, to, ...rest) => {
    const times = roundTimes(self, index, from, to, ...rest).filter(Number.isInteger);
    return times.length < 2 ? [from, to] : times;
  };

  // alone returns the points between two gaps, which no line would show.
  function alone() {
    return drawn.flatMap((p, i) => (p.usersCount !== null && drawn[i - 1]?.usersCount == null && drawn[i + 1]?.usersCount == null ? [i] : []));
  }

  /** @param {import("uplot")} plot */
  function markChanges(plot) {
    const { ctx, bbox } = plot;
    ctx.save();
    ctx.fillStyle = colour("--warn")();
    for (const { at } of drawn.filter((p) => p.changed)) {
      const x = plot.valToPos(at, "x", true);
      if (x >= bbox.left && x <= bbox.left + bbox.width) ctx.fillRect(Math.round(x), bbox.top, Math.ceil(devicePixelRatio), bbox.height);
    }
    ctx.restore();
  }

  /**
   * zoom shows a stretch of time, moved or cut to lie within the points.
   * @param {number} from
   * @param {number} to
   */
  function zoom(from, to) {
    const span = Math.max(to - from, spanMin);
    const start = Math.max(whole[0], Math.min((from + to - span) / 2, whole[1] - span));
    zoomed = span < whole[1] - whole[0] ? [start, start + span] : undefined;
    const [min, max] = zoomed ?? whole;
    plot.setScale("x", { min, max });
    const format = new Intl.DateTimeFormat([], { dateStyle: "medium", timeStyle: span < 600 ? "medium" : "short" });
    show(caption, zoomed ? "Zoomed to " + format.formatRange(min * 1000, max * 1000) : hint);
  }

  /**
   * @param {number} factor of the span
   * @param {number} shift in spans
   */
  function move(factor, shift) {
    const [from, to] = zoomed ?? whole;
    const [middle, half] = [(from + to) / 2 + shift * (to - from), (factor * (to - from)) / 2];
    zoom(middle - half, middle + half);
  }

  /** @param {KeyboardEvent} event */
  function onkeydown(event) {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    if (event.key === "+" || event.key === "=") move(0.5, 0);
    else if (event.key === "-") move(2, 0);
    else if (event.key === "ArrowLeft") zoomed && move(1, -0.25);
    else if (event.key === "ArrowRight") zoomed && move(1, 0.25);
    else if (event.key === "0" || event.key === "Escape") zoom(...whole);
    else return;
    event.preventDefault();
  }

  const resized = new ResizeObserver(() => canvas.clientWidth && plot.setSize({ width: canvas.clientWidth, height }));
  resized.observe(canvas);
  const scheme = matchMedia("(prefers-color-scheme: dark)");
  scheme.onchange = () => plot.redraw();

  return {
    element,
    /** @param {Plotted[]} points two or more, oldest first; the zoom stays */
    draw(points) {
      drawn = points;
      whole = [points[0].at, points[points.length - 1].at];
      const gaps = points.slice(1).map((p, i) => p.at - points[i].at).sort((a, b) => a - b);
      spanMin = 2 * gaps[gaps.length >> 1];
      plot.setData([points.map((p) => p.at), points.map((p) => p.usersCount)], false);
      zoom(...(zoomed ?? whole));
    },
    unzoom: () => (zoomed = undefined),
    close() {
      scheme.onchange = null;
      resized.disconnect();
      plot.destroy();
    },
  };
}
