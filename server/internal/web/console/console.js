// The console reads /metrics every two seconds, as Prometheus does, and shows it. Only what is about single keys asks the server for more.
import { parseNodes } from "./cluster.js";
import { parse, Sample } from "./metrics.js";
import { plot } from "./plot.js";

const every = 2000; // ms between two looks
const kept = 150; // samples in the plots: five minutes

const $ = (id) => document.getElementById(id);
const short = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });
const number = (n) => (n === undefined || Number.isNaN(n) ? "–" : short.format(n));

// inUnits writes an amount for people, in the first unit of which it has one or more, or else in the last.
function inUnits(amount, units) {
  const [unit, size] = units.find(([, size]) => amount >= size) ?? units.at(-1);
  return amount === undefined ? "–" : number(amount / size) + " " + unit;
}

const bytes = (n) => inUnits(n, [["GB", 1e9], ["MB", 1e6], ["kB", 1e3], ["B", 1]]);
const duration = (seconds) => inUnits(seconds, [["d", 86400], ["h", 3600], ["min", 60], ["s", 1], ["ms", 1e-3], ["µs", 1e-6]]);

// fill replaces what a list of facts has.
function fill(list, facts) {
  list.replaceChildren(...facts.flatMap(([term, text]) => {
    const dt = document.createElement("dt"), dd = document.createElement("dd");
    dt.textContent = term;
    dd.textContent = text;
    return [dt, dd];
  }));
}

function row(...cells) {
  const tr = document.createElement("tr");
  for (const cell of cells) {
    const td = document.createElement("td");
    if (typeof cell === "string") {
      td.textContent = cell;
      td.className = "number";
    } else {
      td.append(cell);
    }
    tr.append(td);
  }
  return tr;
}

let last; // the sample before
const history = [];

async function look() {
  try {
    const response = await fetch("metrics");
    if (!response.ok) throw new Error(await response.text());
    const sample = new Sample(performance.now() / 1000, parse(await response.text()), last);
    last = sample;
    show(sample);
    await showState(sample);
    await showCluster(sample);
  } catch (error) {
    say("The server does not answer: " + error.message, "bad");
  }
}

function say(text, kind) {
  if ($("state").textContent !== text) $("state").textContent = text; // a screen reader hears changes only
  $("state").className = kind;
}

async function showState(m) {
  if (m.value("cellserver_ready") === 1 && m.all("cellserver_cluster_ok").some(({ value }) => !value)) {
    say("The cluster is down: calls get CLUSTERDOWN", "bad");
  } else if (m.value("cellserver_ready") === 1) {
    const [{ labels }] = m.all("cellserver_build_info");
    say(`Ready: ${m.value("cellserver_role", { role: "replica" }) ? "replica" : "master"}, version ${labels.version}`, "good");
  } else {
    say("Not ready: " + (await (await fetch("readyz")).text()).trim(), "bad");
  }
}

function show(m) {
  const now = {
    allowed: m.rate("cellserver_decisions_total", { outcome: "allowed" }),
    refused: m.rate("cellserver_decisions_total", { outcome: "refused" }),
    latency: m.quantile("cellserver_command_duration_seconds", 0.99),
    pass: m.quantile("cellserver_pass_duration_seconds", 0.99),
    keys: m.value("cellserver_keys"),
    memory: m.value("cellserver_memory_used_bytes"),
  };
  history.push(now);
  if (history.length > kept) history.shift();
  const most = m.value("cellserver_memory_max_bytes");
  $("allowed").textContent = number(now.allowed);
  $("refused").textContent = number(now.refused);
  $("latency").textContent = duration(now.latency);
  $("keys").textContent = now.keys.toLocaleString("en");
  $("memory").textContent = bytes(now.memory);
  $("memory-most").textContent = most ? "Memory, of " + bytes(most) : "Memory";
  $("connections").textContent = number(m.value("cellserver_connections"));

  const series = (name) => history.map((sample) => sample[name]);
  $("plot-calls-text").textContent = `Calls per second: ${number(now.allowed)} allowed (line), ${number(now.refused)} refused (dashes)`;
  plot($("plot-calls"), [series("allowed"), series("refused")], kept, number);
  $("plot-latency-text").textContent = `99 % take at most: calls ${duration(now.latency)} (line), passes of the event loops ${duration(now.pass)} (dashes)`;
  plot($("plot-latency"), [series("latency"), series("pass")], kept, duration, 1e-6);
  $("plot-keys-text").textContent = `Keys: ${number(now.keys)}`;
  plot($("plot-keys"), [series("keys")], kept, number);
  $("plot-memory-text").textContent = `Memory: ${bytes(now.memory)}`;
  plot($("plot-memory"), [series("memory")], kept, bytes);
  showShards(m);
  showServer(m);
}

function showShards(m) {
  const rates = m.all("cellserver_shard_decisions_total").map(({ labels }) => m.rate("cellserver_shard_decisions_total", labels) ?? 0);
  const total = rates.reduce((sum, rate) => sum + rate, 0);
  $("shards").replaceChildren(...m.all("cellserver_shard_keys").map(({ labels, value }, i) => {
    const share = document.createElement("meter");
    share.value = total ? rates[i] / total : 0;
    share.textContent = Math.round(100 * share.value) + " %";
    share.setAttribute("aria-label", `Shard ${labels.shard}: ${share.textContent} of all decisions`);
    return row(document.createTextNode(labels.shard), number(value), number(rates[i]), share);
  }));
}

function showServer(m) {
  // Until the first snapshot, the timestamp is that of the server's start.
  const ago = duration(Math.max(0, Date.now() / 1000 - m.value("cellserver_snapshot_timestamp_seconds"))) + " ago";
  const saved = m.value("cellserver_snapshots_total") > 0;
  const good = saved ? ago : `none since the server started, ${ago}`;
  fill($("persistence"), [
    ["Last snapshot", m.value("cellserver_snapshot_failed") ? `failed; last good one: ${good}` : good],
    ["Changes since then", number(m.value("cellserver_unsaved_changes"))],
    ["Log of changes", !m.value("cellserver_log_enabled") ? "off" : m.value("cellserver_log_failed") ? "can't be written" : bytes(m.value("cellserver_log_size_bytes"))],
  ]);
  const replicas = m.all("cellserver_replica_lag_seconds").map(({ labels, value }) => [
    "Replica " + labels.replica, `heard ${duration(value)} ago, ${bytes(m.value("cellserver_replica_lag_bytes", labels))} behind`]);
  const masters = m.all("cellserver_master_link_up").map(({ labels, value }) => ["Master " + labels.master, value ? "connected" : "not connected"]);
  fill($("replication"), masters.length + replicas.length ? [...masters, ...replicas] : [["Replicas", "none"]]);
}

async function showCluster(m) {
  $("cluster").hidden = !m.all("cellserver_cluster_ok").length;
  if ($("cluster").hidden) return;
  const response = await fetch("cluster");
  if (!response.ok) throw new Error(await response.text());
  const mayDecide = m.value("cellserver_cluster_may_decide") === 1;
  const unserved = m.value("cellserver_cluster_slots", { served_by: "nobody" }), moving = m.value("cellserver_cluster_moving_slots");
  fill($("cluster-state"), [
    ["This node", mayDecide ? "may decide" : "may not decide: no leader has confirmed it lately"],
    ["Leader", m.value("cellserver_cluster_leader_known") ? "known" : "unknown: nobody takes over from nodes that fail"],
    ["Slots", unserved ? `nobody serves ${unserved.toLocaleString("en")} of them` : "all are served"],
    ["On their way", moving ? moving.toLocaleString("en") + " slots" : "none"],
  ]);
  $("nodes").replaceChildren(...parseNodes(await response.text()).map((node) => {
    const state = document.createElement("span");
    state.textContent = node.hasFailed ? "failed" : mayDecide ? "ok" : node.isSelf ? "cut off" : "unknown";
    state.className = state.textContent === "ok" ? "state" : "state bad";
    const part = node.follows ? "replica of " + node.follows : "master";
    return row(new Text(`${node.name}, ${part}${node.isSelf ? ", this node" : ""}`), node.follows ? "–" : node.slots.toLocaleString("en"), state);
  }));
}

// ask runs a command on a key, as the user who has signed in. Names that are not plain text are in quotes, both ways.
async function ask(...words) {
  const body = { User: $("user").value, Password: $("password").value, DB: Number($("db").value), Words: words, Quoted: true };
  const response = await fetch("command", { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) });
  if (!response.ok) throw new Error(await response.text());
  const answer = await response.json();
  if (answer.error) throw new Error(answer.error);
  return answer;
}

let top = []; // of { name, score, inexact }

async function lookAtTop() {
  const db = $("db").value;
  try {
    const { keys = [] } = await ask("CL.TOP", "100", $("ranking").value, "WITHSCORES");
    if (db !== $("db").value) return; // in another database these names are other keys
    top = keys;
    $("top-note").textContent = top.length ? "" : "None lately.";
  } catch (error) {
    top = [];
    $("top-note").textContent = error.message.startsWith("NOAUTH") ? "Sign in below to see keys." : error.message;
  }
  showTop();
}

function showTop() {
  const wanted = $("search").value.toLowerCase();
  const shown = top.filter(({ name }) => name.toLowerCase().includes(wanted)).slice(0, 20);
  const rows = shown.map((key) => row(key.inexact ? inexactName(key) : keyButton(key.name), number(key.score)));
  if (!$("top").contains(document.activeElement)) $("top").replaceChildren(...rows); // do not take the focus away from who uses the keyboard
}

function keyButton(name) {
  const button = document.createElement("button");
  button.type = "button";
  button.className = "name";
  button.textContent = name;
  button.addEventListener("click", () => {
    $("key").value = name;
    $("key").focus();
    inspect();
  });
  return button;
}

// inexactName offers no action: what is left of the name may be the name of another key.
function inexactName({ name, inexact }) {
  const text = document.createElement("span"), note = document.createElement("span");
  text.className = "name";
  note.className = "note";
  note.textContent = inexact === "cut" ? " (name is cut)" : " (name is masked)";
  text.append(name, note);
  return text;
}

// forgetKey clears what the page says about a key, and returns a function that tells whether that is still the latest change of subject.
// A late answer must not appear beside another key or limit.
let subject = 0;
function forgetKey() {
  const mine = ++subject;
  $("key-note").textContent = "";
  fill($("standing"), []);
  return () => mine === subject;
}

// inspect judges the key by the limit in the form. The server stores no limits, so without one there is nothing to say.
async function inspect() {
  const isLatest = forgetKey();
  const kind = $("burst").value.trim().toUpperCase();
  const fields = kind === "PERMITS" ? ["burst", "count"] : ["burst", "count", "period"];
  const limit = fields.map((id) => $(id).value.trim());
  if (limit.includes("")) {
    $("key-note").textContent = "To inspect the key, enter the limit that its callers use.";
    return;
  }
  try {
    const { reply } = await ask("CL.INSPECT", $("key").value, ...limit);
    if (!isLatest()) return;
    const s = Object.fromEntries(reply.flatMap((name, i) => (i % 2 ? [] : [[name, reply[i + 1]]])));
    const verdict = s.remaining > 0 ? "The next call passes." : "The next call is refused.";
    $("key-note").textContent = `${verdict} This assumes the limit that you entered: ${limit.join(" ")}.`;
    fill($("standing"), [
      ["Tokens left", `${s.remaining} of ${s.limit}` + (s.owed ? `, and ${s.owed} are owed` : "")],
      ["One more in", s.next_token_in ?? "–"],
      ["All back in", s.full_in ?? "–"],
      ...(["SLIDING", "LOG", "PERMITS"].includes(kind) ? [] : [["TAT", s.tat ?? "none: the key is not in use"]]),
    ]);
  } catch (error) {
    if (isLatest()) $("key-note").textContent = error.message;
  }
}

async function reset() {
  if (!$("key").reportValidity()) return;
  const isLatest = forgetKey();
  let note;
  try {
    const { reply: deleted } = await ask("DEL", $("key").value);
    note = deleted ? "Reset: all tokens are back." : "There was nothing to reset.";
  } catch (error) {
    note = error.message;
  }
  if (isLatest()) $("key-note").textContent = note;
}

function changeDatabase() {
  forgetKey();
  top = [];
  showTop();
}

const on = (id, event, act) => $(id).addEventListener(event, (e) => {
  if (event === "submit") e.preventDefault();
  act();
});
on("inspect", "submit", inspect);
on("inspect", "input", forgetKey);
on("db", "input", changeDatabase);
on("reset", "click", reset);
on("search", "input", showTop);
on("top-form", "submit", lookAtTop);
on("credentials", "submit", lookAtTop);
for (const id of ["ranking", "db", "password"]) on(id, "change", lookAtTop);

// A look begins when the one before is over, and none while nobody sees the page.
async function keepLooking(act, pause) {
  for (;;) {
    if (!document.hidden) await act();
    await new Promise((resolve) => setTimeout(resolve, pause));
  }
}
keepLooking(look, every);
keepLooking(lookAtTop, 2 * every);
