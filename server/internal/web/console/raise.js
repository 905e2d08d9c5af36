// Raising one limit: by a top-up, which leaves the plan in force, or else by a temporary override.
import { checkEnd, ending, hour, text } from "./actions.js";
import { choice, openDialog } from "./dialog.js";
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

export function topUp(customer, policy, limit, present) {
  const opened = Date.now(), ends = endsOf(customer, limit), count = limit.limit - limit.extra;
  // A top-up may have been paid for, so it keeps its end unless another is chosen.
  if (present && present.ends_at * 1000 !== ends[0].at) {
    ends.unshift({ label: "As it does now", at: present.ends_at * 1000, detail: moment(present.ends_at * 1000), words: ["EXAT", String(present.ends_at)] });
  }
  openDialog({
    title: [present ? "Change the top-up of " : "Raise a limit for ", name(customer.id)],
    body: [
      introduce(policy, limit, "A top-up adds to it, also after a change of plan. What has been used stays counted.",
        present && ` The amount replaces the top-up of ${exact(Number(present.value))}, and is not added to it.`),
      field("Top-up", "amount", present ? exact(Number(present.value)) : count > 0 && exact(count), { inputmode: "numeric" }),
      choice("The top-up ends", "end", ends),
    ],
    verb: present ? "Change top-up" : "Raise limit",
    preview({ amount }) {
      const total = amount && count + readAmount(amount);
      return total && text("That makes ", el("b", {}, exact(total)), total > limit.used ? `, of which ${exact(total - limit.used)} are left.` : ", which is used up too.");
    },
    async act({ amount, end }) {
      checkEnd(customer, opened, ends[end]);
      await customer.change(["CL.ASSIGN", "EXTRA", policy.policy, limit.name, String(readAmount(amount)), ...ends[end].words]);
      return [name(customer.id), ` has ${exact(readAmount(amount))} more until ${ends[end].detail}.`];
    },
  });
}

export function override(customer, policy, limit) {
  const opened = Date.now(), ends = endsOf(customer, limit);
  const command = ({ rule, end }) => ["CL.ASSIGN", "LIMIT", policy.policy, limit.name, rule.trim(), ...ends[end].words];
  openDialog({
    title: ["Raise a limit for ", name(customer.id)],
    body: [
      introduce(policy, limit, "While the raise lasts, it hides any plan's limit, even a higher one."),
      field("Raise it to", "rule", limit.doubled),
      choice("The raise ends", "end", ends),
    ],
    verb: "Raise limit",
    preview: (values) => values.rule.trim() && preview(customer, command(values)),
    async act(values) {
      checkEnd(customer, opened, ends[values.end]);
      await customer.change(command(values));
      return ["The limit of ", name(customer.id), ` is raised until ${ends[values.end].detail}.`];
    },
  });
}
