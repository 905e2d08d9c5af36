// The server's own state, from /metrics.
import { currentUser, get } from "./api.js";
import { showCluster } from "./cluster.js";
import { $, el, row, show, showFacts } from "./dom.js";
import { bytes, duration, exact, number, plural, wait } from "./format.js";
import { Source } from "./freshness.js";
import { parse, Sample } from "./metrics.js";
import { closePage, openPage } from "./signin.js";

// server.master is the address of the master if changes must be made there. In a cluster they get
// there from any node. server.differingNodes counts the nodes with another policy file.
// server.hasDatabases tells whether another database than 0 is in use.
export const server = { master: "", differingNodes: 0, reloadFailed: false, hasPolicies: false, hasDatabases: false };

const source = new Source();
let last; // the sample before
let lastDigest; // of the policy file

// read asks for the problems first. They need the server's password, whereas the metrics are open to scrapers.
const read = async () => ({ problems: JSON.parse(await get("problems")), metrics: await get("metrics") });

export async function refreshServer() {
  const user = currentUser();
  try {
    const { problems, metrics } = await source.watch(read());
    if (user !== currentUser()) return; // this answer must not open the page again after a sign-out
    const m = new Sample(performance.now() / 1000, parse(metrics), last);
    last = m;
    openPage();
    server.master = m.has("cellserver_cluster_ok") ? "" : m.all("cellserver_master_link_up")[0]?.labels.master ?? "";
    server.differingNodes = m.value("cellserver_policy_differing_nodes");
    server.reloadFailed = reloadFailed(m);
    show($("memory-most"), m.value("cellserver_memory_max_bytes") > 0 && " of " + bytes(m.value("cellserver_memory_max_bytes")));
    showWarnings(m);
    showDatabases(m);
    showPolicies(m);
    showPersistence(m);
    showConnections(m);
    showShards(m);
    await showState(m, problems);
    await showCluster(m);
  } catch (error) {
    if (user !== currentUser()) return;
    if (error.isDenied) closePage(error);
    if (error.code === "NOAUTH") say("Not signed in", "plain");
    else say(error.message, "bad");
  }
}

function say(text, tone) {
  show($("state"), text);
  $("state").className = tone;
}

// showProblems leaves out those that have a banner of their own.
function showProblems(m, problems) {
  const listed = 5;
  const hasBanner = ({ kind }) => (kind === "policy_file" && reloadFailed(m)) || (kind === "policies_differ" && server.differingNodes > 0);
  const lines = problems.filter((problem) => !hasBanner(problem)).map(({ text }) => text);
  if (lines.length > listed) lines.splice(listed, Infinity, `And ${plural(lines.length - listed, "more problem")}`);
  show($("problems"), lines.length > 0 && el("div", { class: "banner bad" }, el("b", {}, lines[0]), lines.slice(1).map((line) => el("p", {}, line + ".")),
    el("p", {}, "Run ", el("code", {}, "cellserver status"), " for the cause and the remedy.")));
}

async function showState(m, problems) {
  showProblems(m, problems);
  if (m.value("cellserver_ready") !== 1) {
    say("Not ready: " + (await get("readyz")).trim(), "bad");
  } else if (m.all("cellserver_cluster_ok").some(({ value }) => !value)) {
    say("The cluster is down: calls get CLUSTERDOWN", "bad");
  } else {
    const [{ labels }] = m.all("cellserver_build_info");
    const self = `${m.value("cellserver_role", { role: "replica" }) ? "replica" : "master"}, version ${labels.version}`;
    if (problems.length > 0) say(`${plural(problems.length, "problem")}. This is a ${self}`, "bad");
    else say(`Ready: ${self}`, "good");
  }
}

const digest = (m) => m.all("cellserver_policy_info")[0]?.labels.digest;
const reloadFailed = (m) => Boolean(digest(m)) && m.value("cellserver_policy_last_load_ok") !== 1;

function showWarnings(m) {
  const warning = (title, ...text) => el("div", { class: "banner warn" }, el("b", {}, title), el("p", {}, ...text));
  show($("warnings"),
    m.value("cellserver_budgets_at_risk") > 0 && warning("A crash would lose plans and budgets",
      "This server has no append-only file, so a crash loses all changes and usage since its last snapshot. ",
      "Run ", el("code", {}, "CONFIG SET appendonly yes"), ", and add ", el("code", {}, "appendonly yes"), " to its configuration."),
    server.master && warning("This server is a replica",
      `You can search here. To change anything, open the console of its master, the server at ${server.master}.`
      + (m.value("cellserver_master_link_up") ? "" : " The master is not connected, so what you see may be out of date.")));
}

// offerDatabase adds a database to the choice, which shows once it has another than 0. None is ever removed.
export function offerDatabase(db) {
  if (![...$("db").options].some((option) => option.value === db)) $("db").append(el("option", { value: db }, "Database " + db));
  server.hasDatabases = $("db").length > 1;
  $("db-field").hidden = !server.hasDatabases;
}

function showDatabases(m) {
  for (const { labels, value } of m.all("cellserver_keys")) {
    if (value > 0) offerDatabase(labels.db);
  }
}

function showPolicies(m) {
  if (digest(m) !== lastDigest) {
    lastDigest = digest(m);
    server.hasPolicies = document.body.classList.toggle("has-policies", Boolean(lastDigest));
    document.dispatchEvent(new Event("policieschange"));
  }
  showFacts($("policy-file"), digest(m)
    ? [["File digest", el("code", {}, digest(m))], ["Last load", reloadFailed(m) ? el("span", { class: "bad" }, "failed") : "succeeded"]]
    : [["Policy file", "none"]]);
}

function showPersistence(m) {
  // Until the first snapshot, the timestamp is that of the server's start.
  const ago = wait(Date.now() - 1000 * m.value("cellserver_snapshot_timestamp_seconds")) + " ago";
  const good = m.value("cellserver_snapshots_total") > 0 ? ago : `none since the server started, ${ago}`;
  const aof = m.value("cellserver_log_failed") ? "can't be written" : bytes(m.value("cellserver_log_size_bytes"));
  showFacts($("persistence"), [
    ["Last snapshot", m.value("cellserver_snapshot_failed") ? `failed; last good one: ${good}` : good],
    ["Changes since", number(m.value("cellserver_unsaved_changes"))],
    ["Append-only file", m.value("cellserver_log_enabled") ? aof : "off"],
  ]);
}

function showConnections(m) {
  const replicas = m.all("cellserver_replica_lag_seconds").map(({ labels, value }) => [
    "Replica", `${labels.replica}, heard ${duration(value)} ago, ${bytes(m.value("cellserver_replica_lag_bytes", labels))} behind`]);
  const masters = m.all("cellserver_master_link_up").map(({ labels, value }) => [
    "Master", `${labels.master}, ${value ? "connected" : "not connected"}`]);
  const peers = [...masters, ...replicas];
  showFacts($("replication"), [["Open", exact(m.value("cellserver_connections"))], ...(peers.length ? peers : [["Replicas", "none"]])]);
}

function showShards(m) {
  const shards = m.all("cellserver_shard_keys")
    .map(({ labels, value }) => ({ ...labels, keys: value, rate: m.rate("cellserver_shard_decisions_total", labels) }));
  const total = shards.reduce((sum, { rate }) => sum + (rate ?? 0), 0);
  show($("shards"), shards.map(({ shard, keys, rate }) => row([shard], number(keys), number(rate),
    el("progress", { class: "good", max: 1, value: total ? (rate ?? 0) / total : 0, "aria-label": `Share of shard ${shard}` }))));
}
