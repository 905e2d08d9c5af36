// What the page shows of a customer. `customer` is the reply of CL.USAGE, with the functions that
// customer.js adds.
import { block, changePlan, endRaise, raise, remove, reset, unblock } from "./actions.js";
import { button, el, name } from "./dom.js";
import { exact, moment, until, wait } from "./format.js";
import { active, isInUse, verdict } from "./verdict.js";

const tag = (text, tone = "") => el("span", { class: "tag " + tone }, text);

// action makes a button that changes something. `subject` tells a screen reader which of its kind it is.
function action(customer, text, act, subject) {
  return button(text, act, { disabled: customer.isReadOnly && "", "aria-label": subject && `${text}: ${subject}` });
}

export function summary(customer) {
  const { tone, title, lines } = verdict(customer);
  return [
    el("div", { class: "heading" },
      el("div", {}, el("h3", { id: "customer-name", tabindex: -1 }, name(customer.id)), el("p", { id: "plan", class: "note" }, planText(customer))),
      el("div", { class: "buttons" },
        action(customer, "Change plan", () => changePlan(customer)),
        action(customer, "Reset all usage", () => reset(customer)),
        customer.blocked ? action(customer, "Unblock", () => unblock(customer)) : action(customer, "Block", () => block(customer)))),
    el("div", { id: "verdict", class: "banner " + tone }, el("b", {}, title), lines.map((line) => el("p", {}, line)),
      customer.trimmed && el("p", {}, "This ID begins or ends with a space. ",
        button(["Find ", name(customer.trimmed)], () => customer.find(customer.trimmed), { class: "link" }))),
  ];
}

function planText(customer) {
  const assigned = active(customer, "plan"), inCall = customer.policies.find(({ plan_from }) => plan_from === "call");
  const end = assigned?.ends_at && " " + until(assigned);
  if (assigned) return ["Plan ", el("b", {}, assigned.value), ", assigned to this customer", end];
  if (inCall) return ["Plan ", el("b", {}, inCall.plan), ", assuming that the calls name it"];
  const unknown = customer.assignments.find(({ kind, state }) => kind === "plan" && state === "unknown");
  return unknown ? `The assigned plan ${unknown.value} is not in the policy file, so it has no effect` : "No plan assigned: the standard limits apply";
}

export function policyCards(customer, policies) {
  return policies.map((policy) => el("div", { class: "policy", role: "group", "aria-label": `Policy ${policy.policy}` },
    el("div", { class: "heading" },
      el("h4", {}, policy.policy, " ", policyTag(customer, policy)),
      isInUse(policy) && action(customer, policy.ban_ends_in_ms === null ? "Reset usage" : "Lift ban", () => reset(customer, policy), policy.policy)),
    policy.limits.map((limit) => limitRow(customer, policy, limit))));
}

function policyTag({ now }, { refused_by, ban_ends_in_ms }) {
  if (ban_ends_in_ms !== null) return tag(`Banned until ${moment(now + ban_ends_in_ms)}`, "bad");
  return refused_by === "limit" && tag("Refusing", "bad");
}

function limitRow(customer, policy, limit) {
  const temporary = customer.assignments.find((a) => a.policy === policy.policy && a.limit === limit.name && a.ends_at !== null);
  const subject = `${policy.policy} ${limit.name}`, share = limit.used / limit.limit;
  const tone = limit.shadow ? "plain" : limit.remaining <= 0 ? "bad" : share >= 0.8 ? "warn" : "good";
  const used = `${exact(limit.used)} of ${exact(limit.limit)} used`;
  let source = limit.rule_from === "plan" ? tag(`Plan ${policy.plan}`) : limit.rule_from === "override" && tag("Custom limit");
  if (temporary) source = tag(`Temporary, until ${moment(temporary.ends_at * 1000)}`, "warn");
  return el("div", { class: "limit" },
    el("p", { class: "rule" }, el("b", {}, limit.name), " ", el("span", { title: limit.rule }, limit.text), " ", source,
      limit.shadow === 1 && [" ", tag("Only counts, never refuses")]),
    el("progress", { class: tone, max: 1, value: Math.min(1, share), "aria-label": subject, "aria-valuetext": used }),
    el("p", { class: "usage" }, el("span", {}, used), " ", el("span", { class: "note" }, resetText(customer, limit))),
    // A raised limit offers only the end of its raise, so raises never multiply.
    temporary ? action(customer, "End raise", () => endRaise(customer, temporary), subject)
      : !limit.shadow && limit.raises.length > 0 && action(customer, "Raise", () => raise(customer, policy, limit), subject));
}

function resetText({ now }, { used, resets, reset_after_ms: ms }) {
  if (used === 0 || ms <= 0) return "";
  return `${resets ? "Resets" : "All free again"} ${ms < 3600e3 ? "in " + wait(ms) : "on " + moment(now + ms)}`;
}

export function assignmentList(customer) {
  const states = { covered: "Paused by a temporary one", unknown: "No effect: not in the policy file" };
  // The plan is in the heading, unless there is more to say about it.
  const listed = customer.assignments.filter(({ kind, state }) => kind !== "plan" || state !== "active");
  return listed.length > 0 && [el("h4", {}, "Exceptions for this customer"), el("ul", {}, listed.map((a) => {
    const kinds = { plan: `Plan ${a.value}`, limit: `${a.policy} ${a.limit}: ${a.text}`, block: "Blocked", exempt: "Exempt from all limits" };
    const what = kinds[a.kind] ?? "Unknown", end = a.ends_at === null ? "with no end" : until(a);
    const isRemovable = a.kind === "exempt" || (a.kind === "limit" && (a.ends_at === null || a.state === "unknown"));
    return el("li", {},
      el("p", {}, what, el("span", { class: "note" }, ", " + end), " ", states[a.state] && tag(states[a.state])),
      isRemovable && action(customer, "Remove", () => remove(customer, a), what));
  }))];
}
