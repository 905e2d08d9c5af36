// What the page shows of a customer. `customer` is the answer of /customer, with the functions that
// customer.js adds.
import { block, changeBillingDay, endTemporary, erase, liftBan, remove, reset, unblock } from "./actions.js";
import { fragmentOf } from "./address.js";
import { button, el, name } from "./dom.js";
import { assignmentEnd, assignmentText, billingDay, exact, moment, plural, until, wait, verdictLine } from "./format.js";
import { changePlan } from "./plan.js";
import { mayRaise, raise } from "./raise.js";

const tag = (text, tone = "") => el("span", { class: "tag " + tone }, text);

// active returns the assignment of a kind that is in force.
const active = (customer, kind) => customer.assignments.find((a) => a.kind === kind && a.state === "active");

// action makes a button that changes something. `subject` tells a screen reader which of its kind it is.
function action(customer, text, act, subject) {
  return button(text, act, { disabled: customer.isReadOnly && "", "aria-label": subject && `${text}: ${subject}` });
}

export function summary(customer) {
  const { tone, title, lines } = customer.verdict, warned = customer.assignments.filter(({ warning }) => warning);
  return [
    el("div", { class: "heading" },
      el("div", {}, el("h3", { id: "customer-name", tabindex: -1 }, name(customer.id)), el("p", { id: "plan", class: "note" }, planText(customer)),
        customer.cycle && el("p", { id: "cycle", class: "note" }, billingDay(customer.cycle))),
      customer.policies.length > 0 && el("div", { class: "buttons" },
        action(customer, "Change plan", () => changePlan(customer)),
        action(customer, "Billing day", () => changeBillingDay(customer)),
        action(customer, "Reset all usage", () => reset(customer)),
        customer.blocked ? action(customer, "Unblock", () => unblock(customer)) : action(customer, "Block", () => block(customer)))),
    el("div", { id: "verdict", class: "banner " + tone }, el("b", {}, title),
      lines.map((parts) => el("p", {}, verdictLine(parts))),
      customer.trimmed && el("p", {}, "This ID begins or ends with a space. ",
        button(["Find ", name(customer.trimmed)], () => customer.find(customer.trimmed), { class: "link" }))),
    warned.length > 0 && el("div", { id: "assignment-warnings", class: "banner warn" },
      el("b", {}, warned.length === 1 ? "A top-up needs attention" : "Top-ups need attention"),
      warned.map(({ policy, limit, warning }) => el("p", {}, el("b", {}, `${policy} ${limit}`), ": ", warning))),
  ];
}

function planText(customer) {
  const assigned = active(customer, "plan"), inCall = customer.policies.find(({ plan_from }) => plan_from === "call");
  const end = assigned?.ends_at && " " + until(assigned);
  const hidden = customer.assignments.find(({ kind, state }) => kind === "plan" && state === "covered");
  const hides = hidden && [". ", el("br"), "It hides the lasting plan ", el("b", {}, hidden.value), "."];
  if (assigned) return ["Plan ", el("b", {}, assigned.value), ", assigned to this customer", end, hides];
  if (inCall) return ["Plan ", el("b", {}, inCall.plan), ", assuming that the calls name it"];
  const unknown = customer.assignments.find(({ kind, state }) => kind === "plan" && state === "unknown");
  return unknown ? [`The assigned plan ${unknown.value} is not in the policy file, so it has no effect`, hides] : "No plan assigned: the standard limits apply";
}

export function policyCards(customer, policies) {
  return policies.map((policy) => el("div", { class: "policy", role: "group", "aria-label": `Policy ${policy.policy}` },
    el("div", { class: "heading" },
      el("h4", {}, policy.policy, " ", policyTag(customer, policy)),
      policy.is_in_use && el("div", { class: "buttons" },
        action(customer, "Reset usage", () => reset(customer, policy.policy), policy.policy),
        policy.ban_ends_in_ms !== null && action(customer, "Lift ban", () => liftBan(customer, policy.policy), policy.policy))),
    policy.limits.map((limit) => limitRow(customer, policy, limit))));
}

function policyTag({ now }, policy) {
  const { refused_by, ban_ends_in_ms } = policy;
  if (policy.is_off) return tag("Switched off");
  if (ban_ends_in_ms !== null) return tag(`Banned until ${moment(now + ban_ends_in_ms)}`, "bad");
  return refused_by === "limit" && tag("Refusing", "bad");
}

function limitRow(customer, policy, limit) {
  const own = customer.assignments.filter((a) => a.policy === policy.policy && a.limit === limit.name);
  const temporary = own.find((a) => a.kind === "limit" && a.ends_at !== null), hidden = own.find((a) => a.state === "covered");
  const suspended = own.find((a) => a.kind === "extra" && a.state !== "active");
  const subject = `${policy.policy} ${limit.name}`, share = limit.used / limit.limit;
  const over = limit.limit > 0 ? limit.used - limit.limit : 0;
  const tone = limit.shadow ? (over > 0 ? "warn" : "plain") : limit.remaining <= 0 ? "bad" : share >= 0.8 ? "warn" : "good";
  const word = limit.lease_ms ? "in use" : "used";
  let used = `${exact(limit.used)} of ${limit.lease_ms ? plural(limit.limit, "place") : exact(limit.limit)} ${word}`;
  if (limit.unlimited) used = `${exact(limit.used)} ${word}`;
  if (limit.limit === 0) used = "Allows no calls" + (limit.used > 0 ? `; ${exact(limit.used)} ${word}` : "");
  if (limit.reserved > 0 && !limit.lease_ms) used += `, including ${exact(limit.reserved)} reserved`;
  let source = limit.rule_from === "plan" ? tag(`Plan ${policy.plan}`) : limit.rule_from === "override" && tag("Custom limit");
  if (temporary) source = tag(`Temporary, until ${moment(temporary.ends_at * 1000)}`, "warn");
  return el("div", { class: "limit" },
    el("div", { class: "figures" },
      el("p", { class: "rule" }, el("b", {}, limit.name), " ", el("span", { title: limit.rule }, limit.text), " ", source,
        limit.extra > 0 && [" ", tag(`Top-up of ${exact(limit.extra)}`, "good")],
        suspended && [" ", tag(`Top-up of ${exact(Number(suspended.value))} is suspended`, "warn")],
        limit.shadow === 1 && [" ", tag("Only counts, never refuses"), over > 0 && [" ", tag(`${exact(over)} over`, "warn")]]),
      temporary && el("p", { class: "hides note" }, hidden ? `It hides the custom limit of ${hidden.text}.`
        : `It hides the limit of ${policy.plan ? `the plan ${policy.plan}` : "the policy"}.`),
      limit.limit > 0 && el("progress", { class: tone, max: 1, value: Math.min(1, share), "aria-label": subject, "aria-valuetext": used }),
      el("p", { class: "usage" }, el("span", {}, used), " ", el("span", { class: "note" }, resetText(customer, limit)))),
    el("div", { class: "buttons" },
      mayRaise(limit) && (limit.takes_extra || !temporary) && action(customer, "Raise", () => raise(customer, policy.policy, limit.name), subject),
      temporary && action(customer, "End early", () => endTemporary(customer, temporary), subject)));
}

function resetText({ now }, { used, resets, lease_ms, reset_after_ms: ms }) {
  if (used === 0 || ms <= 0) return "";
  if (lease_ms) return `Lease of ${wait(lease_ms)}`;
  return `${resets ? "Resets" : "All free again"} ${ms < 3600e3 ? "in " + wait(ms) : "on " + moment(now + ms)}`;
}

export function assignmentList(customer) {
  const states = { covered: "Hidden by a temporary one", unknown: "No effect with this policy file", suspended: "Suspended" };
  // The plan and the billing day are in the heading, unless there is more to say about them.
  const listed = customer.assignments.filter(({ kind, state, ends_at }) => !["plan", "cycle"].includes(kind) || state !== "active" || ends_at !== null);
  return listed.length > 0 && [el("h4", {}, "Exceptions for this customer"), el("ul", {}, listed.map((a) => {
    // A top-up on what has become a bucket is unknown to the server, and its warning calls it suspended.
    const what = assignmentText(a), state = a.kind === "extra" && a.state === "unknown" ? "Does not apply" : states[a.state];
    const isRemovable = ["exempt", "extra"].includes(a.kind) || (a.kind === "limit" && (a.ends_at === null || a.state === "unknown"));
    return el("li", {},
      el("p", {}, what, el("span", { class: "note" }, ", " + assignmentEnd(a)), " ", state && tag(state, a.warning ? "warn" : "")),
      isRemovable && action(customer, "Remove", () => remove(customer, a), what),
      a.kind === "plan" && a.state === "active" && action(customer, "End", () => endTemporary(customer, a), what));
  }))];
}

// footer has what is seldom needed.
export function footer(customer) {
  const href = fragmentOf({ id: customer.id, kind: "customer", db: customer.db });
  return [el("a", { href }, "Link to this customer"), action(customer, "Erase customer", () => erase(customer))];
}
