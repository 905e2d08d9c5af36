// What the page shows of a customer. `customer` is the reply of CL.USAGE, with the functions that
// customer.js adds.
import { block, changeBillingDay, changePlan, endTemporary, erase, remove, reset, unblock } from "./actions.js";
import { button, el, name } from "./dom.js";
import { exact, moment, plural, until, wait } from "./format.js";
import { override, topUp } from "./raise.js";
import { active, isInUse, isOff, verdict } from "./verdict.js";

const tag = (text, tone = "") => el("span", { class: "tag " + tone }, text);

// action makes a button that changes something. `subject` tells a screen reader which of its kind it is.
function action(customer, text, act, subject) {
  return button(text, act, { disabled: customer.isReadOnly && "", "aria-label": subject && `${text}: ${subject}` });
}

export function summary(customer) {
  const { tone, title, lines } = verdict(customer);
  return [
    el("div", { class: "heading" },
      el("div", {}, el("h3", { id: "customer-name", tabindex: -1 }, name(customer.id)), el("p", { id: "plan", class: "note" }, planText(customer)),
        customer.cycle && el("p", { id: "cycle", class: "note" }, billingDay(customer.cycle))),
      el("div", { class: "buttons" },
        action(customer, "Change plan", () => changePlan(customer)),
        action(customer, "Billing day", () => changeBillingDay(customer)),
        action(customer, "Reset all usage", () => reset(customer)),
        customer.blocked ? action(customer, "Unblock", () => unblock(customer)) : action(customer, "Block", () => block(customer)))),
    el("div", { id: "verdict", class: "banner " + tone }, el("b", {}, title), lines.map((line) => el("p", {}, line)),
      customer.trimmed && el("p", {}, "This ID begins or ends with a space. ",
        button(["Find ", name(customer.trimmed)], () => customer.find(customer.trimmed), { class: "link" }))),
  ];
}

const billingDay = (cycle) => "Billing day " + cycle.replace(/@(.*)/, " ($1)");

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
      isInUse(policy) && action(customer, policy.ban_ends_in_ms === null ? "Reset usage" : "Lift ban", () => reset(customer, policy), policy.policy)),
    policy.limits.map((limit) => limitRow(customer, policy, limit))));
}

function policyTag({ now }, policy) {
  const { refused_by, ban_ends_in_ms } = policy;
  if (isOff(policy)) return tag("Switched off");
  if (ban_ends_in_ms !== null) return tag(`Banned until ${moment(now + ban_ends_in_ms)}`, "bad");
  return refused_by === "limit" && tag("Refusing", "bad");
}

function limitRow(customer, policy, limit) {
  const own = customer.assignments.filter((a) => a.policy === policy.policy && a.limit === limit.name);
  const temporary = own.find((a) => a.kind === "limit" && a.ends_at !== null), hidden = own.find((a) => a.state === "covered");
  const extra = limit.extra > 0 && own.find((a) => a.kind === "extra");
  const subject = `${policy.policy} ${limit.name}`, share = limit.used / limit.limit;
  const tone = limit.shadow ? "plain" : limit.remaining <= 0 ? "bad" : share >= 0.8 ? "warn" : "good";
  const word = limit.lease_ms ? "in use" : "used";
  let used = `${exact(limit.used)} of ${limit.lease_ms ? plural(limit.limit, "place") : exact(limit.limit)} ${word}`;
  if (limit.unlimited) used = `${exact(limit.used)} ${word}`;
  if (limit.limit === 0) used = "Allows no calls" + (limit.used > 0 ? `; ${exact(limit.used)} ${word}` : "");
  if (limit.reserved > 0 && !limit.lease_ms) used += `, including ${exact(limit.reserved)} reserved`;
  let source = limit.rule_from === "plan" ? tag(`Plan ${policy.plan}`) : limit.rule_from === "override" && tag("Custom limit");
  if (temporary) source = tag(`Temporary, until ${moment(temporary.ends_at * 1000)}`, "warn");
  const mayRaise = !limit.shadow && !limit.unlimited && limit.doubled;
  return el("div", { class: "limit" },
    el("div", { class: "figures" },
      el("p", { class: "rule" }, el("b", {}, limit.name), " ", el("span", { title: limit.rule }, limit.text), " ", source,
        extra && [" ", tag(`Top-up of ${exact(limit.extra)}`, "good")],
        limit.shadow === 1 && [" ", tag("Only counts, never refuses")]),
      temporary && el("p", { class: "hides note" }, hidden ? `It hides the custom limit of ${hidden.text}.`
        : `It hides the limit of ${policy.plan ? `the plan ${policy.plan}` : "the policy"}.`),
      limit.limit > 0 && el("progress", { class: tone, max: 1, value: Math.min(1, share), "aria-label": subject, "aria-valuetext": used }),
      el("p", { class: "usage" }, el("span", {}, used), " ", el("span", { class: "note" }, resetText(customer, limit)))),
    el("div", { class: "buttons" },
      mayRaise && limit.takes_extra && action(customer, extra ? "Edit top-up" : "Raise", () => topUp(customer, policy, limit, extra), subject),
      // An override offers only its end, so raises never multiply.
      temporary ? action(customer, "End raise", () => endTemporary(customer, temporary), subject)
        : mayRaise && !limit.takes_extra && action(customer, "Raise", () => override(customer, policy, limit), subject)));
}

function resetText({ now }, { used, resets, lease_ms, reset_after_ms: ms }) {
  if (used === 0 || ms <= 0) return "";
  if (lease_ms) return `Lease of ${wait(lease_ms)}`;
  return `${resets ? "Resets" : "All free again"} ${ms < 3600e3 ? "in " + wait(ms) : "on " + moment(now + ms)}`;
}

export function assignmentList(customer) {
  const states = { covered: "Hidden by a temporary one", unknown: "No effect with this policy file" };
  // The plan and the billing day are in the heading, unless there is more to say about them.
  const listed = customer.assignments.filter(({ kind, state, ends_at }) => !["plan", "cycle"].includes(kind) || state !== "active" || ends_at !== null);
  return listed.length > 0 && [el("h4", {}, "Exceptions for this customer"), el("ul", {}, listed.map((a) => {
    const kinds = {
      plan: `Plan ${a.value}`,
      cycle: billingDay(a.value ?? ""),
      limit: `${a.policy} ${a.limit}: ${a.text}`,
      extra: `${a.policy} ${a.limit}: top-up of ${exact(Number(a.value))}`,
      block: "Blocked",
      exempt: "Exempt from all limits",
    };
    const what = kinds[a.kind] ?? "Unknown", end = a.ends_at === null ? "with no end" : until(a);
    const isRemovable = ["exempt", "extra"].includes(a.kind) || (a.kind === "limit" && (a.ends_at === null || a.state === "unknown"));
    return el("li", {},
      el("p", {}, what, el("span", { class: "note" }, ", " + end), " ", states[a.state] && tag(states[a.state])),
      isRemovable && action(customer, "Remove", () => remove(customer, a), what),
      a.kind === "plan" && a.state === "active" && action(customer, "End", () => endTemporary(customer, a), what));
  }))];
}

// footer has what is seldom needed.
export function footer(customer) {
  return [el("a", { href: location.href }, "Link to this customer"), action(customer, "Erase customer", () => erase(customer))];
}
