// The cluster's state, from /metrics and the lines of CLUSTER NODES.
import { get } from "./api.js";
import { $, el, row, show, showFacts } from "./dom.js";
import { exact, plural } from "./format.js";

export async function showCluster(m) {
  $("cluster").hidden = !m.has("cellserver_cluster_ok");
  if ($("cluster").hidden) return;
  const nodes = parseNodes(await get("cluster"));
  const mayDecide = m.value("cellserver_cluster_may_decide") === 1;
  const unserved = m.value("cellserver_cluster_slots", { served_by: "nobody" }), moving = m.value("cellserver_cluster_moving_slots");
  showFacts($("cluster-state"), [
    ["This node", mayDecide ? "answers calls" : "answers no calls: no leader has confirmed it lately"],
    ["Leader", m.value("cellserver_cluster_leader_known") ? "known" : "unknown: nobody takes over from nodes that fail"],
    ["Slots", unserved ? `nobody serves ${exact(unserved)} of them` : "all are served"],
    ["Being moved", moving ? plural(moving, "slot") : "none"],
  ]);
  show($("nodes"), nodes.map((node) => {
    const state = node.hasFailed ? "failed" : mayDecide ? "ok" : node.isSelf ? "cut off" : "unknown";
    const role = node.follows ? "replica of " + node.follows : "master";
    return row([`${node.name}, ${role}${node.isSelf ? ", this node" : ""}`], node.follows ? "–" : exact(node.slots),
      el("span", { class: state === "ok" ? "state" : "state bad" }, state));
  }));
}

// parseNodes returns what the lines say of each node, by name. `follows` is the name of a replica's master, and `slots` how many a master has.
function parseNodes(text) {
  const nodes = text.trim().split("\n").map((line) => {
    const [id, address, flags, master, , , , , ...slots] = line.split(" ");
    const [place, hostname] = address.replace(/@\d+/, "").split(",");
    const is = (flag) => flags.split(",").includes(flag);
    return { id, name: hostname ? `${hostname} (${place})` : place, master, slots: count(slots), isSelf: is("myself"), hasFailed: is("fail") };
  });
  const names = new Map(nodes.map(({ id, name }) => [id, name]));
  return nodes
    .map((node) => ({ ...node, follows: node.master === "-" ? "" : names.get(node.master) ?? node.master }))
    .sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
}

// count adds up slots such as 5 and 7-9. Those in brackets are on their way, and belong to the range that they leave.
function count(slots) {
  return slots.filter((range) => !range.startsWith("[")).reduce((sum, range) => {
    const [first, last = first] = range.split("-").map(Number);
    return sum + last - first + 1;
  }, 0);
}
