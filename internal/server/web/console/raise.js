// Raising one limit: by a top-up, which leaves the plan in force, or else by a temporary override.
import { ending, hour } from "./actions.js";
import { openChange, text } from "./change.js";
import { choice } from "./dialog.js";
import { el, name } from "./dom.js";
import { exact, moment, wait } from "./format.js";
import { preview } from "./preview.js";

const field = (label, id, value, attributes) =>
  el("label", {}, label, el("input", { id, name: id, value, required: "", autocomplete: "off", autocapitalize: "none", spellcheck: "false", ...attributes }));

// endsOf returns the ends to choose from. A top-up on a calendar's limit cannot outlast the period.
function endsOf({ now }, limit) {
  const midnight = new Date(now).setHours(24, 0, 0, 0);
  const ends = [ending(`At the end of today, in ${wait(midnight - now)}`, midnight), ending("In 24 hours", now + 24 * hour)];
  const last = limit.takes_extra && limit.period_ends_at;
  if (last) return [{ label: "When the limit resets", at: last, detail: moment(last), words: [] }, ...ends.filter(({ at }) => at < last)];
  if (limit.resets && limit.reset_after_ms > 24 * hour) ends.push(ending("When the limit resets", now + limit.reset_after_ms));
  return ends;
}

const introduce = ({ policy, status, refused_by }, limit, ...more) =>
  text(`The limit “${limit.name}” of the policy “${policy}” is ${limit.text}. `, more, status === 2 && ` This does not end the ${refused_by}.`);

// readAmount takes commas or spaces only between thousands, since 1,5 and 1.500 mean different things
// to different people.
function readAmount(typed) {
  const amount = /^(\d+|\d{1,3}([, ]\d{3})+)$/.test(typed.trim()) && Number(typed.replace(/\D/g, ""));
  if (!amount || amount > 1e15) throw new Error("The amount must be a whole number above 0, such as 5000 or 5,000.");
  return amount;
}

export const mayRaise = (limit) => !limit.shadow && !limit.unlimited && Boolean(limit.doubled);

export const raise = (opened, policyName, limitName) => openChange(opened, (customer) => {
  const policy = customer.policies.find(({ policy }) => policy === policyName), limit = policy?.limits.find(({ name }) => name === limitName);
  const title = ["Raise a limit for ", name(customer.id)], isOwn = (a) => a.policy === policyName && a.limit === limitName;
  if (!limit || !mayRaise(limit)) return { title, body: text(`The limit “${limitName}” no longer refuses this customer's calls.`) };
  const own = customer.assignments.filter(isOwn);
  // An override offers only its end, so raises never multiply.
  if (!limit.takes_extra && own.some(({ kind, ends_at }) => kind === "limit" && ends_at !== null)) {
    return { title, body: introduce(policy, limit, "That is a temporary limit already. End it first if you want another.") };
  }
  const details = limit.takes_extra ? topUp(customer, policy, limit, own.find(({ kind }) => kind === "extra")) : override(customer, policy, limit);
  return { title, verb: "Raise limit", dependsOn: (a) => a.kind === "plan" || isOwn(a), ...details };
});

// A limit has one top-up, whose command gives the sum. The present one may have been paid for, so a raise adds to it
// and offers no earlier end than it has, unless the limit's period leaves no choice.
function topUp(customer, policy, limit, present) {
  const count = limit.limit - limit.extra, presentEnd = present ? present.ends_at * 1000 : 0;
  let ends = endsOf(customer, limit);
  const isCutShort = presentEnd > limit.period_ends_at;
  ends = isCutShort ? ends.slice(0, 1) : ends.filter(({ at }) => at >= presentEnd);
  if (present && !isCutShort && !ends.some(({ at }) => at === presentEnd)) {
    ends.unshift({ label: "As it does now", at: presentEnd, detail: moment(presentEnd), words: ["EXAT", String(present.ends_at)] });
  }
  return {
    body: [
      introduce(policy, limit, present ? ["The amount is added to its top-up of ", el("b", {}, exact(Number(present.value))), "."] : "A top-up adds to it.",
        " What has been used stays counted."),
      field(present ? "Add to the top-up" : "Top-up", "amount", count > 0 && exact(count), { inputmode: "numeric" }),
      choice("The top-up ends", "end", ends),
    ],
    endsAt: ({ end }) => ends[end].at,
    preview({ amount, end }) {
      const total = amount && limit.limit + readAmount(amount);
      return [
        total && text("That makes ", el("b", {}, exact(total)), total > limit.used ? `, of which ${exact(total - limit.used)} are left.` : ", which is used up too."),
        present?.state === "suspended" && el("div", { class: "banner warn" }, el("b", {}, "The suspended top-up may be lost"),
          text(`Only the new amount applies now. The suspended ${exact(Number(present.value))} end with it, on ${ends[end].detail}`,
            isCutShort ? ` in place of ${moment(presentEnd)}.` : ".")),
      ];
    },
    commands: ({ amount, end }) =>
      [["CL.ASSIGN", "EXTRA", policy.policy, limit.name, String(BigInt(present?.value ?? 0) + BigInt(readAmount(amount))), ...ends[end].words]],
    done: ({ amount, end }) => [name(customer.id), ` has ${exact(readAmount(amount))} more until ${ends[end].detail}.`],
  };
}

// Any rule can be typed, also a lower one, so no word here calls it a raise.
function override(customer, policy, limit) {
  const ends = endsOf(customer, limit);
  const commands = ({ rule, end }) => [["CL.ASSIGN", "LIMIT", policy.policy, limit.name, rule.trim(), ...ends[end].words]];
  return {
    title: ["Set a temporary limit for ", name(customer.id)],
    body: [
      introduce(policy, limit, "While the new limit lasts, it hides any plan's limit, even a higher one."),
      field("New limit", "rule", limit.doubled),
      choice("The new limit ends", "end", ends),
    ],
    verb: "Set limit",
    endsAt: ({ end }) => ends[end].at,
    preview: (values) => values.rule.trim() && preview(customer, commands(values)),
    commands,
    done: ({ rule, end }) => ["The limit of ", name(customer.id), ` is ${rule.trim()} until ${ends[end].detail}.`],
  };
}
