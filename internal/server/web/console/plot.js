// Charts of the last five minutes, as SVG.

const height = 120, left = 56, bottom = 20, above = 8;
const spanMs = 5 * 60 * 1000;

// plot draws points, which have their time in `at`. `lines` maps a line's class to its field in the
// points, where null is a gap. `write` writes a value for the axis. The axis begins at 0 or, if
// `least` is given, there, and is logarithmic.
export function plot(svg, points, lines, write, least = 0) {
  const width = svg.clientWidth; // one unit is one pixel, so that labels keep their size on a narrow screen
  const now = points.at(-1).at, recent = points.filter(({ at }) => at <= now && now - at <= spanMs);
  const most = roundUp(Math.max(10 * least, ...Object.values(lines).flatMap((field) => recent.map((point) => point[field]))) || 1);
  const part = (value) => (least ? Math.log(Math.max(value, least) / least) / Math.log(most / least) : value / most);
  const x = (at) => width - 2 - ((width - 2 - left) * (now - at)) / spanMs;
  const y = (value) => height - bottom - (height - bottom - above) * part(value);
  const parts = [
    element("line", { class: "axis", x1: left, x2: width, y1: y(least), y2: y(least) }),
    element("line", { class: "axis", x1: left, x2: width, y1: y(most), y2: y(most) }),
    text(left - 6, y(most) + 4, "end", write(most)),
    text(left - 6, y(least) + 4, "end", least ? write(least) : "0"),
    text(left, height - 3, "start", "5 min ago", "when-fresh"),
    text(width, height - 3, "end", "now", "when-fresh"),
    text(left, height - 3, "start", clock(now - spanMs), "when-old"),
    text(width, height - 3, "end", clock(now), "when-old"),
  ];
  for (const [style, field] of Object.entries(lines)) {
    let path = "", isDrawing = false;
    for (const { at, [field]: value } of recent) {
      // h0 makes a point between two gaps visible.
      if (value !== null) path += `${isDrawing ? "L" : "M"}${x(at).toFixed(1)} ${y(value).toFixed(1)}${isDrawing ? "" : "h0"}`;
      isDrawing = value !== null;
    }
    parts.push(element("path", { class: style, d: path }));
  }
  svg.setAttribute("viewBox", `0 0 ${width} ${height}`);
  svg.replaceChildren(...parts);
}

// roundUp returns a round number for the top of an axis.
function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 3, 4, 5, 6, 8].find((step) => step * power >= value) ?? 10);
}

function element(name, attributes) {
  const made = document.createElementNS("http://www.w3.org/2000/svg", name);
  for (const [attribute, value] of Object.entries(attributes)) made.setAttribute(attribute, value);
  return made;
}

const clock = (ms) => new Date(ms).toLocaleTimeString("en-GB");

function text(x, y, anchor, words, style = "") {
  const made = element("text", { x, y, "text-anchor": anchor, class: style });
  made.textContent = words;
  return made;
}
