// Finding a customer, and keeping what the page shows of them up to date.
import { addressed, setAddress } from "./address.js";
import { ask, fields, post } from "./api.js";
import { assignmentList, footer, policyCards, summary } from "./customer-view.js";
import { $, button, el, onSubmit, show } from "./dom.js";
import { plural } from "./format.js";
import { inspectKey } from "./key.js";
import { offerDatabase, server } from "./server.js";
import { problem } from "./signin.js";
import { isInUse, isOff, verdict } from "./verdict.js";

const pageSize = 8; // policies shown at first, and added by "Show more"
const maxNamedPolicies = 64; // in one command

let lookup = null; // { id, db, callPlan, shown, order, usage, isDenied, refusalsDenied }
let requests = 0; // only the answer to the latest request is shown
let latestRefresh;
let planRequests = 0;
let plans = [], lines = [], plansError; // of the policy file

const hint = "Enter the ID under which your application counts the customer's calls.";

function noPolicies() {
  return el("p", {}, "This server has no policy file, so it knows no customers or plans. Start it with ", el("code", {}, "--policy-file"),
    " to use them. ", button($("id").value ? "Inspect this name as a key" : "Inspect a key", () => inspectKey($("id").value), { class: "link" }));
}

// loadPlans learns which plans there are. It also finds out early that a password is needed.
export async function loadPlans() {
  const mine = ++planRequests;
  let note = hint, list = { plans: [], lines: [] }, failure;
  try {
    list = fields((await ask(["CL.POLICY", "LIST"])).reply);
    if (list.digest === null) note = noPolicies();
  } catch (error) {
    failure = error;
    if (error.code !== "NOPERM") note = problem(error);
  }
  if (mine !== planRequests) return;
  [plans, lines, plansError] = [list.plans, list.lines, failure];
  show($("call-plan"), el("option", { value: "" }, "no plan"), plans.map((plan) => el("option", { value: plan }, plan)));
  show($("list-plan"), plans.map((plan) => el("option", { value: plan }, plan)));
  if (lookup) render();
  else show($("find-note"), note);
}

export function forgetCustomer() {
  lookup = null;
  requests++;
  $("call-plan").value = $("policy-filter").value = "";
  show($("find-note"), hint);
  render();
}

// findCustomer looks up an ID exactly as it is written.
export async function findCustomer(id) {
  forgetCustomer();
  $("id").value = id;
  setAddress(id, $("db").value);
  lookup = { id, db: Number($("db").value), callPlan: "", shown: pageSize };
  show($("find-note"), "Looking…");
  await Promise.all([loadPlans(), refreshCustomer()]);
}

// openCustomer shows a customer who was chosen from a list, and takes the focus there unless it has moved on.
export async function openCustomer(id) {
  const from = document.activeElement;
  $("find-title").scrollIntoView({ block: "nearest" });
  await findCustomer(id);
  if ([from, document.body].includes(document.activeElement)) ($("customer-name") ?? $("id")).focus();
}

// followAddress shows the customer in the page's address, or none.
export function followAddress() {
  const { id = "", db = $("db").value } = addressed() ?? {};
  document.querySelector("dialog")?.close(); // it is about the customer before
  if (db !== $("db").value) {
    offerDatabase(db);
    $("db").value = db;
    document.dispatchEvent(new Event("databasechange"));
  }
  $("id").value = id;
  if (id) return findCustomer(id);
  forgetCustomer();
  return loadPlans();
}

// askForUsage gets the usage in all policies, as calls that name callPlan would find it.
async function askForUsage({ id, db, callPlan }) {
  const { usage } = await ask(["CL.USAGE", id], { DB: db });
  const inFile = new Set(lines.map((line) => line.split(" ")[0]));
  const named = usage.policies.map(({ policy }) => `${policy}:${callPlan}`).filter((word) => inFile.has(word));
  while (named.length > 0) {
    const answer = await ask(["CL.USAGE", id, ...named.splice(0, maxNamedPolicies)], { DB: db });
    usage.policies = usage.policies.map((old) => answer.usage.policies.find(({ policy }) => policy === old.policy) ?? old);
  }
  return usage;
}

// askForRefusals returns { refusals, unknown }, where unknown says why there may be others. It never fails.
async function askForRefusals(asked) {
  if (server.master) return { refusals: [], unknown: "only the master knows them" };
  try {
    return asked.refusalsDenied ?? (await post("refusals", { ID: asked.id, DB: asked.db }, "CL.TOP"));
  } catch (error) {
    if (error.code !== "NOPERM") return { refusals: [], unknown: "the ranking cannot be read" };
    return (asked.refusalsDenied = { refusals: [], unknown: "that needs the permission +cl.top" }); // each further try would be an entry in ACL LOG
  }
}

// refreshCustomer returns when the page shows the answer. If another refresh has begun meanwhile, that
// is its answer, so that a caller can rely on the page, as to place the focus.
export async function refreshCustomer() {
  latestRefresh = loadCustomer();
  for (let awaited; awaited !== latestRefresh;) await (awaited = latestRefresh);
}

async function loadCustomer() {
  if (!lookup || lookup.isDenied) return;
  const mine = ++requests;
  let usage, note;
  try {
    usage = await askForUsage(lookup);
    if (mine !== requests) return;
    usage.recent = await askForRefusals(lookup);
    if (mine !== requests) return;
    if (usage.policies.length + usage.assignments.length === 0) [usage, note] = [undefined, noPolicies()];
  } catch (error) {
    if (mine !== requests) return;
    lookup.isDenied = error.isDenied;
    note = problem(error);
  }
  lookup.usage = usage;
  if (usage) {
    // What matters comes first. The order then stays, so that nothing moves from under the pointer.
    const isAssigned = ({ policy }) => usage.assignments.some((a) => a.policy === policy);
    const rank = (policy) => (policy.status && policy.refused_by !== "block" && !isOff(policy) ? 0 : isInUse(policy) || isAssigned(policy) ? 1 : 2);
    lookup.order ??= new Map(usage.policies.toSorted((a, b) => rank(a) - rank(b)).map(({ policy }, i) => [policy, i]));
    note = el("span", { class: "unseen" }, `${usage.id}: ${verdict(usage).title}`);
  }
  show($("find-note"), note);
  render();
}

// customerOf adds functions to a usage. Every button gets the customer that it was drawn for, whatever is in the
// search field by then.
function customerOf(usage, { db, callPlan }) {
  const asked = { id: usage.id, db, callPlan };
  return {
    ...usage,
    ...asked,
    isReadOnly: Boolean(server.master),
    find: findCustomer,
    plans,
    plansError,
    reload: async () => customerOf(await askForUsage(asked), asked),
    refresh() {
      document.dispatchEvent(new Event("customerchange"));
      return refreshCustomer();
    },
    // change sends commands, unless the assignments are no longer those of this usage. It returns whether it has.
    async change(commands) {
      const request = { ID: usage.id, DB: db, Version: usage.version, Policy: usage.policies[0]?.policy, Commands: commands };
      try {
        return !(await post("change", request, commands[0][0])).outdated;
      } finally {
        await this.refresh();
      }
    },
  };
}

function render() {
  const usage = lookup?.usage;
  $("customer").hidden = !usage;
  document.title = usage ? `${usage.id} – cellserver` : "cellserver";
  if (!usage) {
    for (const part of ["summary", "policies", "assignments", "customer-footer"]) show($(part));
    return;
  }
  const { order, shown } = lookup, customer = customerOf(usage, lookup);
  const wanted = $("policy-filter").value.trim().toLowerCase();
  const place = ({ policy }) => order.get(policy) ?? order.size;
  const matches = usage.policies.filter(({ policy }) => policy.toLowerCase().includes(wanted)).sort((a, b) => place(a) - place(b));
  const showMore = () => {
    lookup.shown += pageSize;
    render();
  };
  $("call-plan-field").hidden = !lookup.callPlan && (usage.plan !== null || plans.length === 0);
  $("policy-filter-field").hidden = !wanted && usage.policies.length <= pageSize;
  show($("summary"), summary(customer));
  show($("policies"), policyCards(customer, matches.slice(0, shown)),
    wanted && matches.length === 0 && el("p", { class: "note" }, "No policy has this in its name."),
    matches.length > shown && el("p", { class: "note" }, `Showing ${shown} of ${plural(matches.length, "policy", "policies")}, those in use first. `,
      button("Show more", showMore, { class: "link" })));
  show($("assignments"), assignmentList(customer));
  show($("customer-footer"), footer(customer));
}

onSubmit($("find"), () => findCustomer($("id").value));
$("id").addEventListener("input", () => lookup && forgetCustomer());
addEventListener("popstate", followAddress);
$("policy-filter").addEventListener("input", render);
$("call-plan").addEventListener("change", () => {
  lookup.callPlan = $("call-plan").value;
  refreshCustomer();
});
