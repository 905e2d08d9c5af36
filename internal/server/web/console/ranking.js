// The keys that were refused most, or used most, lately, in all databases.
import { post } from "./api.js";
import { $, button, el, hashedName, name, onSubmit, row, show } from "./dom.js";
import { number } from "./format.js";
import { openName } from "./search.js";
import { server } from "./server.js";
import { problem } from "./signin.js";

const shown = 20;
const units = { DENIED: "Refusals", ALLOWED: "Calls", COST: "Cost" };
const reasons = { block: ["Blocked", "bad"], ban: ["Banned", "bad"], shadow: ["Shadow: would be refused", "warn"] };

let keys; // of { name, db, score, inexact, customer, hashed, limit, reason }; undefined until they have come
let skipped; // the databases that the user may not select, if any
let failure;
let isPointedAt = false; // unlike :hover, this ends when a finger is lifted
let requests = 0; // only the answer to the latest request is shown

export function forgetRanking() {
  requests++;
  keys = skipped = failure = undefined;
  render();
}

export async function refreshRanking() {
  if (failure?.isDenied) return; // each further try would be an entry in ACL LOG
  const mine = ++requests;
  const answer = await post("ranking", { By: $("ranking").value }, "CL.TOP").catch((error) => ({ error }));
  if (mine !== requests) return;
  [keys, skipped, failure] = [answer.keys ?? [], answer.skipped, answer.error];
  if (failure || !isPaused()) render();
}

// A row must not turn into another just as it is chosen.
const isPaused = () => isPointedAt || $("top").contains(document.activeElement);

const showPause = () => $("top-table").classList.toggle("is-paused", isPaused());

function render() {
  const wanted = $("search").value;
  const matches = (keys ?? []).filter((key) => [key.name, key.customer].some((text) => text?.toLowerCase().includes(wanted.toLowerCase())));
  show($("top-subject"), server.hasPolicies ? "Customer or key" : "Key");
  show($("top-unit"), units[$("ranking").value]);
  show($("top"), matches.slice(0, shown).map((key) => row([label(key), key.db > 0 && el("small", { class: "state" }, ` database ${key.db}`)], number(key.score))));
  $("top-table").hidden = matches.length === 0;
  showPause(); // the row that had the focus may have gone
  show($("top-note"), keys && matches.length === 0 && whyEmpty(wanted),
    skipped && el("p", {}, `This list lacks database ${skipped.join(", ")}. That needs the permission +select.`));
}

function whyEmpty(wanted) {
  if (failure?.code === "NOPERM") return el("p", {}, "This list needs the permission +cl.top. You can still search by name.");
  if (failure) return problem(failure);
  if (!wanted && skipped) return undefined;
  if (!wanted && server.master) return el("p", {}, "Only the master knows who is being limited.");
  if (!wanted) return el("p", {}, $("ranking").value === "DENIED" ? "This server has refused nobody lately." : "Too few calls lately to rank.");
  return el("p", {}, "Nothing in this list matches. It has only the busiest names. ",
    button(["Find ", name(wanted)], () => openName(wanted), { class: "link" }));
}

function label(key) {
  const open = (id, kind) => button(name(id), () => openName(id, { kind, db: key.db ?? 0 }), { class: "link" });
  const detail = (text) => text && el("small", {}, " ", text);
  const [reason, tone] = reasons[key.reason] ?? [];
  const about = [detail(key.limit), reason && [" ", el("span", { class: "tag " + tone }, reason)]];
  if (key.hashed) return [hashedName(key.hashed), about];
  if (key.customer !== undefined) {
    return [open(key.customer, "customer"), about, detail(key.inexact && "(the rest of its key is cut)")];
  }
  // What is left of a cut or masked name may be the name of another key, so it offers no action.
  if (key.inexact) return [name(key.name), detail(`(name is ${key.inexact})`)];
  return [open(key.name, "key")];
}

// When a pause ends, new rows wait for the next refresh, because the click of a tap comes after the finger has left.
for (const kind of ["pointerenter", "pointerleave"]) {
  $("top").addEventListener(kind, () => {
    isPointedAt = kind === "pointerenter";
    showPause();
  });
}
for (const kind of ["focusin", "focusout"]) $("top").addEventListener(kind, showPause);
onSubmit($("top-form"), refreshRanking);
document.addEventListener("policieschange", render);
$("search").addEventListener("input", render);
$("ranking").addEventListener("change", () => {
  forgetRanking();
  refreshRanking();
});
