// Numbers and times for people.

const short = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

export const number = (n) => (Number.isFinite(n) ? short.format(n) : "–");
export const exact = (n) => n.toLocaleString("en");
export const plural = (n, one, many = one + "s") => `${exact(n)} ${n === 1 ? one : many}`;

// inUnits writes an amount in the first unit of which it has one or more, or else in the last.
function inUnits(amount, units, digits) {
  const [unit, size] = units.find(([, size]) => amount >= size) ?? units.at(-1);
  return Number.isFinite(amount) ? number(Number((amount / size).toPrecision(digits))) + " " + unit : "–";
}

export const bytes = (n) => inUnits(n, [["GB", 1e9], ["MB", 1e6], ["kB", 1e3], ["B", 1]], 3);
export const duration = (seconds) => inUnits(seconds, [["d", 86400], ["h", 3600], ["min", 60], ["s", 1], ["ms", 1e-3], ["µs", 1e-6]], 2);

// wait writes a length of time in words, roughly.
export function wait(ms) {
  const seconds = Math.max(1, Math.ceil(ms / 1000));
  if (seconds < 120) return plural(seconds, "second");
  if (seconds < 2 * 3600) return plural(Math.round(seconds / 60), "minute");
  if (seconds < 2 * 86400) return plural(Math.round(seconds / 3600), "hour");
  return plural(Math.round(seconds / 86400), "day");
}

// moment writes Unix milliseconds to the nearest minute, in the browser's time zone, which it names.
export function moment(ms) {
  const date = new Date(Math.round(ms / 60000) * 60000);
  if (Number.isNaN(date.getTime())) return "the far future";
  const year = Math.abs(ms - Date.now()) > 300 * 86400e3 ? "numeric" : undefined;
  const day = date.toLocaleDateString("en-GB", { weekday: "short", day: "numeric", month: "short", year });
  const time = date.toLocaleTimeString("en-GB", { hour: "2-digit", minute: "2-digit", timeZoneName: "short" });
  return [day.replace(",", ""), time].map((part) => part.replaceAll(" ", "\u00a0")).join(", ");
}

// until says when an assignment ends.
export const until = ({ ends_at, ends_in_ms }) => `until ${moment(ends_at * 1000)} (${wait(ends_in_ms)} from now)`;

// verdictLine joins a line of the server's verdict, in which a number is a date.
export const verdictLine = (parts) => parts.map((part) => (typeof part === "number" ? moment(part) : part)).join("");

export const billingDay = (cycle) => "Billing day " + cycle.replace(/^(\d+)T/, "$1 at ").replace(/@(.*)/, " ($1)");

export const assignmentEnd = (a) => (a.ends_at === null ? "with no end" : until(a));

// assignmentText says what an assignment of CL.USAGE gives.
export const assignmentText = (a) => ({
  plan: `Plan ${a.value}`,
  cycle: billingDay(a.value ?? ""),
  limit: `${a.policy} ${a.limit}: ${a.text}`,
  extra: `${a.policy} ${a.limit}: top-up of ${exact(Number(a.value))}`,
  block: "Blocked",
  exempt: "Exempt from all limits",
})[a.kind] ?? "Unknown";
