// Whether and why a customer's next call is refused, in plain words.
import { exact, plural, until, when } from "./format.js";

const listed = 3; // refusals that are spelled out
const nearlyUsed = 0.9; // the share of a quota from which large calls are likely to be refused

export const isInUse = (policy) => policy.ban_ends_in_ms !== null || policy.limits.some((limit) => limit.used > 0 || limit.extra > 0 || limit.rule_from === "override");

// isKnown tells whether policies have anything to say about a name.
export const isKnown = (usage) => usage.assignments.length > 0 || usage.policies.some(isInUse) || usage.recent.refusals.length > 0;

// isOff tells whether a limit of 0 refuses a policy's calls. That is how a plan leaves out a feature, so it is no alarm.
export const isOff = (policy) => policy.refused_by === "limit" && policy.limits.some(({ limit, shadow }) => limit === 0 && !shadow);

// active returns the assignment of a kind that is in force.
export const active = (usage, kind) => usage.assignments.find((a) => a.kind === kind && a.state === "active");

// verdict returns { tone, title, lines } for a reply of CL.USAGE, whose field `recent` has the recent refusals.
export function verdict(usage) {
  if (usage.policies.length === 0) {
    return { tone: "plain", title: "This server has no policies", lines: ["What is stored for this customer has no effect until it has a policy file again."] };
  }
  const refusing = usage.policies.filter((policy) => policy.status !== 0 && !isOff(policy));
  const off = usage.policies.filter(isOff).map(({ policy }) => `“${policy}”`);
  const offLines = off.length === 0 ? [] : [`A limit of 0 refuses all calls in ${off.length > listed ? plural(off.length, "policy", "policies") : off.join(", ")}.`];
  if (usage.blocked) {
    const blocks = usage.assignments.filter(({ kind }) => kind === "block");
    const end = blocks.every(({ ends_at }) => ends_at !== null) ? until(blocks[0]) : "until someone unblocks this customer";
    return { tone: "bad", title: "Blocked", lines: [`Every call through a policy is refused ${end}.`] };
  }
  if (usage.exempt) return { tone: "good", title: "Exempt from all limits", lines: ["Every call through a policy passes, and none is counted."] };
  if (refusing.length > 0) {
    const lines = refusing.slice(0, listed).map((policy) => (refusing.length > 1 ? `${policy.policy}: ` : "") + reason(usage, policy));
    if (refusing.length > listed) lines.push(`And ${plural(refusing.length - listed, "more policy", "more policies")}.`);
    const culprit = refusing.length > 1 ? plural(refusing.length, "policy", "policies") : `the policy “${refusing[0].policy}”`;
    return { tone: "bad", title: `The next call is refused by ${culprit}`, lines: [...lines, ...offLines] };
  }
  if (off.length > 0 && off.length === usage.policies.length) return { tone: "bad", title: "The next call is refused", lines: offLines };
  // CL.USAGE describes a call that costs 1. A budget usually ends with some left, and with calls that cost more.
  const { refusals, unknown } = usage.recent;
  const limits = usage.policies.flatMap(({ policy, limits }) => limits.map((limit) => ({ ...limit, subject: `${policy} ${limit.name}` })));
  const low = limits.filter(({ resets, shadow, used, limit }) => resets && !shadow && limit > 0 && used >= nearlyUsed * limit);
  const notes = [...offLines, ...(unknown ? [`Recent refusals are not shown, because ${unknown}.`] : [])];
  if (refusals.length + low.length > 0) {
    const others = low.filter(({ subject }) => !refusals.some(({ limit }) => limit === subject));
    const lines = [...refusals.map((refusal) => recentRefusal(refusal, limits)),
      ...others.map((limit) => `The limit “${limit.subject}” is nearly used up. ${left(limit)}`)];
    if (lines.length > listed) lines.splice(listed, Infinity, `And ${plural(lines.length - listed, "more limit")}.`);
    const title = `The next call through a policy passes${low.length > 0 ? " if it is small" : ""}${refusals.length > 0 ? ", but recent calls were refused" : ""}`;
    return { tone: "warn", title, lines: [...lines, ...notes] };
  }
  if (!isKnown(usage)) {
    return {
      tone: "plain",
      title: "No policy has anything stored for this ID",
      lines: ["Either it has made no calls lately, or the name is another: capitals and spaces count, and a key needs its whole name.", ...notes],
    };
  }
  if (off.length > 0) return { tone: "good", title: "The next call through a policy passes, unless that policy is switched off", lines: notes };
  return { tone: "good", title: "The next call through a policy passes", lines: notes };
}

const left = ({ remaining }) => `It has ${exact(remaining)} left, and refuses a call that costs more.`;

// recentRefusal describes an entry of the ranking. Its score halves every minute, so it is no exact count.
function recentRefusal({ reason, limit: subject, score }, limits) {
  const limit = limits.find((limit) => limit.subject === subject);
  const who = { block: "A block", ban: `A ban in “${subject}”`, limit: `The limit “${subject}”` }[reason] ?? "A limit";
  return `${who} refused about ${plural(score, "call")} in the last few minutes.` + (limit?.remaining > 0 && !limit.lease_ms ? " " + left(limit) : "");
}

function reason({ now }, { refused_by, decisive, limits, retry_after_ms, ban_ends_in_ms }) {
  const again = retry_after_ms < 0 ? "Waiting will not help." : `Calls pass again ${when(now, retry_after_ms)}.`;
  if (refused_by === "ban") {
    const after = retry_after_ms < 0 || retry_after_ms > ban_ends_in_ms ? ` The limit is still used up then. ${again}` : "";
    return `Banned for going over a limit. The ban ends ${when(now, ban_ends_in_ms)}.${after}`;
  }
  const limit = limits.find(({ name }) => name === decisive);
  if (limit.lease_ms) return `The limit of ${limit.text} is reached. Calls pass again when a running request ends.`;
  return `The limit of ${limit.text} is used up${limit.extra ? `, and so is the top-up of ${exact(limit.extra)}` : ""}. ${again}`;
}
