// Prometheus's text format, and what can be said from two samples of it.

// parse returns the metrics by name, each as a list of { labels, value }.
export function parse(text) {
  const found = new Map();
  for (const line of text.split("\n")) {
    const match = /^(\w+)(?:\{(.*)\})? (\S+)$/.exec(line);
    if (!match) continue;
    const labels = {};
    for (const [, name, value] of (match[2] ?? "").matchAll(/(\w+)="((?:[^"\\]|\\.)*)"/g)) {
      labels[name] = value.replace(/\\(.)/g, (_, c) => (c === "n" ? "\n" : c));
    }
    if (!found.has(match[1])) found.set(match[1], []);
    found.get(match[1]).push({ labels, value: Number(match[3].replace("Inf", "Infinity")) });
  }
  return found;
}

// A Sample is all metrics at a time in seconds, and the sample before, if there is one.
export class Sample {
  constructor(time, metrics, before) {
    this.time = time;
    this.metrics = metrics;
    this.before = before && { time: before.time, metrics: before.metrics };
  }

  // all returns the values of a metric.
  all(name) {
    return this.metrics.get(name) ?? [];
  }

  has(name) {
    return this.metrics.has(name);
  }

  // value returns the sum of those with these labels.
  value(name, labels = {}) {
    return sum(this.metrics, name, labels);
  }

  // rate returns by how much a counter grew each second since the sample before; undefined: there is none, or the counter was reset.
  rate(name, labels = {}) {
    if (!this.before) return undefined;
    const grown = this.value(name, labels) - sum(this.before.metrics, name, labels);
    return grown < 0 ? undefined : grown / (this.time - this.before.time);
  }
}

function sum(metrics, name, labels) {
  let total = 0;
  for (const one of metrics.get(name) ?? []) {
    if (Object.entries(labels).every(([label, value]) => one.labels[label] === value)) total += one.value;
  }
  return total;
}
