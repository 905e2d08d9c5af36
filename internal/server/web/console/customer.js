// Reading a customer, and showing them.
import { ask, fields, post } from "./api.js";
import { assignmentList, footer, policyCards, summary } from "./customer-view.js";
import { $, button, el, show } from "./dom.js";
import { plural } from "./format.js";
import { server } from "./server.js";

const pageSize = 8; // policies shown at first, and added by "Show more"

let lookup; // { search, usage, shown, order }. The search keeps callPlan.
let planRequests = 0;
let plans = [], lines = [], plansError; // of the policy file

// loadPlans learns which plans there are, and returns the error if it cannot.
export async function loadPlans() {
  const mine = ++planRequests;
  let list = { plans: [], lines: [] }, failure;
  try {
    list = fields((await ask(["CL.POLICY", "LIST"])).reply);
  } catch (error) {
    failure = error;
  }
  if (mine !== planRequests) return plansError;
  [plans, lines, plansError] = [list.plans, list.lines, failure];
  show($("call-plan"), el("option", { value: "" }, "no plan"), plans.map((plan) => el("option", { value: plan }, plan)));
  show($("list-plan"), plans.map((plan) => el("option", { value: plan }, plan)));
  return plansError;
}

// readCustomer returns the usage of a search's name with its verdict, as calls that name callPlan would find it.
export function readCustomer({ id, db, callPlan = "" }) {
  const withPlans = new Set(lines.map((line) => line.split(" ")[0]).filter((word) => word.endsWith(":" + callPlan)));
  return post("customer", { ID: id, DB: db, WithPlans: [...withPlans], IsReplica: Boolean(server.master) }, "CL.USAGE");
}

// showCustomer shows the usage that a search has read, or none.
export function showCustomer(search, usage) {
  if (!lookup || search !== lookup.search) {
    lookup = { search, shown: pageSize };
    $("call-plan").value = $("policy-filter").value = "";
  }
  lookup.usage = usage;
  if (usage) {
    // What matters comes first. The order then stays, so that nothing moves from under the pointer.
    const isAssigned = ({ policy }) => usage.assignments.some((a) => a.policy === policy);
    const rank = (policy) => (policy.status && policy.refused_by !== "block" && !policy.is_off ? 0 : policy.is_in_use || isAssigned(policy) ? 1 : 2);
    lookup.order ??= new Map(usage.policies.toSorted((a, b) => rank(a) - rank(b)).map(({ policy }, i) => [policy, i]));
  }
  render();
}

// customerOf adds functions to a usage. Every button gets the customer that it was drawn for, whatever is in the
// search field by then.
function customerOf(usage, { db, callPlan = "", find, refresh }) {
  const asked = { id: usage.id, db, callPlan, find, refresh };
  return {
    ...usage,
    ...asked,
    isReadOnly: Boolean(server.master),
    plans,
    plansError,
    reload: async () => customerOf(await readCustomer(asked), asked),
    refresh() {
      document.dispatchEvent(new Event("customerchange"));
      return refresh();
    },
    // change sends commands, unless the assignments are no longer those of this usage. It returns whether it has.
    async change(commands) {
      const request = { ID: usage.id, DB: db, Version: usage.version, Policy: usage.policies[0]?.policy, Commands: commands };
      const { outdated } = await post("change", request, commands[0][0]).catch((error) => {
        this.refresh(); // not awaited, since a server that hangs would delay the error
        throw error;
      });
      await this.refresh();
      return !outdated;
    },
  };
}

function render() {
  const usage = lookup?.usage;
  $("customer").hidden = !usage;
  if (!usage) {
    for (const part of ["summary", "policies", "assignments", "customer-footer"]) show($(part));
    return;
  }
  const { order, shown } = lookup, customer = customerOf(usage, lookup.search);
  const wanted = $("policy-filter").value.trim().toLowerCase();
  const place = ({ policy }) => order.get(policy) ?? order.size;
  const matches = usage.policies.filter(({ policy }) => policy.toLowerCase().includes(wanted)).sort((a, b) => place(a) - place(b));
  const showMore = () => {
    lookup.shown += pageSize;
    render();
  };
  $("call-plan-field").hidden = !customer.callPlan && (usage.plan !== null || plans.length === 0);
  $("policy-filter-field").hidden = !wanted && usage.policies.length <= pageSize;
  show($("summary"), summary(customer));
  show($("policies"), policyCards(customer, matches.slice(0, shown)),
    wanted && matches.length === 0 && el("p", { class: "note" }, "No policy has this in its name."),
    matches.length > shown && el("p", { class: "note" }, `Showing ${shown} of ${plural(matches.length, "policy", "policies")}, those in use first. `,
      button("Show more", showMore, { class: "link" })));
  show($("assignments"), assignmentList(customer));
  show($("customer-footer"), footer(customer));
}

$("policy-filter").addEventListener("input", render);
$("call-plan").addEventListener("change", () => {
  lookup.search.callPlan = $("call-plan").value;
  lookup.search.refresh();
});
