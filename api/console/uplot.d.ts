// index.html loads uPlot as a plain script, which makes it a global.
declare const uPlot: typeof import("uplot");
