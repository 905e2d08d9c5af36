// The keys that were refused most, or used most, lately.
import { ask } from "./api.js";
import { openCustomer } from "./customer.js";
import { $, button, el, hashedName, name, onSubmit, row, show } from "./dom.js";
import { number } from "./format.js";
import { inspectKey } from "./key.js";
import { problem } from "./signin.js";

const asked = 100, shown = 20;
const units = { DENIED: "Refusals", ALLOWED: "Calls", COST: "Cost" };
const reasons = { block: ["Blocked", "bad"], ban: ["Banned", "bad"], shadow: ["Shadow: would be refused", "warn"] };

let keys; // of { name, score, inexact, customer, hashed, limit, reason }; undefined until they have come
let failure;
let requests = 0; // only the answer to the latest request is shown

export function forgetRanking() {
  requests++;
  keys = failure = undefined;
  render();
}

export async function refreshRanking() {
  if (failure?.isDenied) return; // each further try would be an entry in ACL LOG
  const mine = ++requests;
  const answer = await ask(["CL.TOP", String(asked), $("ranking").value, "WITHSCORES"], { DB: Number($("db").value) }).catch((error) => ({ error }));
  if (mine !== requests) return;
  [keys, failure] = [answer.keys ?? [], answer.error];
  // A row must not turn into another just as it is chosen.
  if (failure || !$("top").matches(":hover, :focus-within")) render();
}

function render() {
  const wanted = $("search").value;
  const matches = (keys ?? []).filter((key) => [key.name, key.customer].some((text) => text?.toLowerCase().includes(wanted.toLowerCase())));
  show($("top-unit"), units[$("ranking").value]);
  show($("top"), matches.slice(0, shown).map((key) => row(label(key), number(key.score))));
  $("top-table").hidden = matches.length === 0;
  show($("top-note"), keys && matches.length === 0 && whyEmpty(wanted));
}

function whyEmpty(wanted) {
  if (failure?.code === "NOPERM") return el("p", {}, "This list needs the permission +cl.top. You can still find a customer by ID.");
  if (failure) return problem(failure);
  if (!wanted) return el("p", {}, $("ranking").value === "DENIED" ? "This server has refused nobody lately." : "Too few calls lately to rank.");
  return el("p", {}, `Nothing in this list matches. It has only the top ${asked}. `,
    button(["Find the customer ", name(wanted)], () => openCustomer(wanted), { class: "link" }));
}

function label(key) {
  const detail = (text) => text && el("small", {}, " ", text);
  const [reason, tone] = reasons[key.reason] ?? [];
  const about = [detail(key.limit), reason && [" ", el("span", { class: "tag " + tone }, reason)]];
  if (key.hashed) return [hashedName(key.hashed), about];
  if (key.customer !== undefined) {
    return [button(name(key.customer), () => openCustomer(key.customer), { class: "link" }), about, detail(key.inexact && "(the rest of its key is cut)")];
  }
  // What is left of a cut or masked name may be the name of another key, so it offers no action.
  if (key.inexact) return [name(key.name), detail(`(name is ${key.inexact})`)];
  return [button(name(key.name), () => inspectKey(key.name), { class: "link" })];
}

onSubmit($("top-form"), refreshRanking);
$("search").addEventListener("input", render);
$("ranking").addEventListener("change", () => {
  forgetRanking();
  refreshRanking();
});
