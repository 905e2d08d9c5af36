// The charts, from the history that the server keeps.
import { get } from "./api.js";
import { $, show } from "./dom.js";
import { bytes, duration, exact, number } from "./format.js";
import { Source } from "./freshness.js";
import { plot } from "./plot.js";

const source = new Source();
let points = [];

export async function refreshTraffic() {
  try {
    points = JSON.parse(await source.watch(get("history")));
  } catch {
    return; // the header says why
  }
  render();
}

function render() {
  const now = points.at(-1);
  if (!now || $("plot-calls").clientWidth === 0) return;
  show($("allowed"), number(now.allowed_calls));
  show($("refused"), number(now.refused_calls));
  show($("latency"), now.call !== null && duration(now.call));
  show($("latency-text"), now.call === null ? "no calls" : "or less for 99 % of calls");
  show($("keys"), exact(now.keys));
  show($("memory"), bytes(now.memory));
  plot($("plot-calls"), points, { first: "allowed_calls", second: "refused_calls" }, number);
  plot($("plot-latency"), points, { first: "call" }, duration, 1e-6);
  plot($("plot-keys"), points, { first: "keys" }, number);
  plot($("plot-memory"), points, { first: "memory" }, bytes);
}

new ResizeObserver(render).observe($("plot-calls")); // also when the page first shows
