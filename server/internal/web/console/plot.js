// Plots of one or two lines over the last samples, as SVG.

const height = 145, left = 66, bottom = 20, above = 8;

// plot draws the series, whose newest values are at the right end of a place for `kept` values; undefined ones are gaps. `write` writes a
// value for the axis. The axis begins at 0 or, if `least` is given, there, and is logarithmic.
export function plot(svg, series, kept, write, least = 0) {
  const width = svg.clientWidth; // one unit is one pixel, so that labels keep their size on a narrow screen
  const most = Math.max(...series.flat().filter((value) => value !== undefined), 10 * least) || 1;
  const part = (value) => (least ? Math.log(Math.max(value, least) / least) / Math.log(most / least) : value / most);
  const x = (i, length) => left + ((width - left) * (kept - length + i)) / (kept - 1);
  const y = (value) => height - bottom - (height - bottom - above) * part(value);
  const parts = [
    element("line", { class: "axis", x1: left, x2: width, y1: y(least), y2: y(least) }),
    element("line", { class: "axis", x1: left, x2: width, y1: y(most), y2: y(most) }),
    text(left - 6, y(most) + 8, "end", write(most)),
    text(left - 6, y(least) + 4, "end", least ? write(least) : "0"),
    text(left, height - 3, "start", "5 min ago"),
    text(width, height - 3, "end", "now"),
  ];
  series.forEach((values, n) => {
    let path = "", pen = "M";
    values.forEach((value, i) => {
      if (value === undefined) {
        pen = "M";
        return;
      }
      path += `${pen}${x(i, values.length).toFixed(1)} ${y(value).toFixed(1)}`;
      pen = "L";
    });
    parts.push(element("path", { class: n ? "second" : "first", d: path }));
  });
  svg.setAttribute("viewBox", `0 0 ${width} ${height}`);
  svg.replaceChildren(...parts);
}

function element(name, attributes) {
  const made = document.createElementNS("http://www.w3.org/2000/svg", name);
  for (const [attribute, value] of Object.entries(attributes)) made.setAttribute(attribute, value);
  return made;
}

function text(x, y, anchor, words) {
  const made = element("text", { x, y, "text-anchor": anchor });
  made.textContent = words;
  return made;
}
