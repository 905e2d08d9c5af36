// The changes that support can make. Each dialog names the customer and says what will happen.
import { choice, openDialog } from "./dialog.js";
import { el, name } from "./dom.js";
import { moment, wait } from "./format.js";

const hour = 3600e3;
const text = (...parts) => el("p", {}, parts);

// ending makes an option for when a change ends. The end is a whole minute, so it is the one shown.
function ending(label, ms) {
  const at = Math.round(ms / 60000) * 60000;
  return { label, at, detail: moment(at), words: ["EXAT", String(at / 1000)] };
}

// checkEnd guards against a dialog that was left open: the server takes a past end as an order to remove.
function checkEnd(customer, opened, { at }) {
  if (at <= customer.now + Date.now() - opened) throw new Error("That time has passed. Cancel, and start again.");
}

export function reset(customer, policy) {
  const id = () => name(customer.id);
  const isBanned = policy && policy.ban_ends_in_ms !== null;
  openDialog({
    title: [isBanned ? "Lift the ban on " : "Reset the usage of ", id(), "?"],
    body: text(`Usage in ${policy ? `the policy “${policy.policy}”` : "every policy"} goes back to 0, and any ban there ends.`,
      " This cannot be undone. The plan, custom limits and blocks stay."),
    verb: isBanned ? "Lift ban" : "Reset usage",
    isDestructive: true,
    async act() {
      await customer.change(policy ? ["CL.RESET", policy.policy] : ["CL.RESET"]);
      return ["The usage of ", id(), " is reset."];
    },
  });
}

export function raise(customer, { policy, status, refused_by }, limit) {
  const { now } = customer, opened = Date.now(), midnight = new Date(now).setHours(24, 0, 0, 0);
  const ends = [ending(`At the end of today, in ${wait(midnight - now)}`, midnight), ending("In 24 hours", now + 24 * hour)];
  if (limit.resets && limit.reset_after_ms > 24 * hour) ends.push(ending("When the limit resets", now + limit.reset_after_ms));
  const sizes = limit.raises.map(({ factor, text: rule }) => ({
    label: factor === 2 ? "Double" : `${factor} times`,
    detail: rule + (limit.keeps_usage && limit.used >= factor * limit.limit ? ", which is used up too" : ""),
  }));
  openDialog({
    title: ["Raise a limit for ", name(customer.id)],
    body: [
      text(`The limit “${limit.name}” of the policy “${policy}” is ${limit.text}. `,
        limit.keeps_usage ? "What has been used stays counted, also after the raise." : "The raised limit starts with nothing used.",
        " While it lasts, the raise takes the place of any plan's limit.", status === 2 && ` It does not end the ${refused_by}.`),
      choice("Raise it to", "size", sizes),
      choice("The raise ends", "end", ends),
    ],
    verb: "Raise limit",
    async act({ size, end }) {
      checkEnd(customer, opened, ends[end]);
      await customer.change(["CL.ASSIGN", "LIMIT", policy, limit.name, limit.raises[size].rule, ...ends[end].words]);
      return [name(customer.id), ` has ${limit.raises[size].text} until ${ends[end].detail}.`];
    },
  });
}

export function endRaise(customer, { policy, limit, value, text: rule }) {
  openDialog({
    title: ["End the raise for ", name(customer.id), "?"],
    body: text(`The temporary limit of ${rule} ends now. If more has been used than the usual limit allows, calls are refused.`),
    verb: "End raise",
    isDestructive: true,
    async act() {
      await customer.change(["CL.ASSIGN", "LIMIT", policy, limit, value, "EXAT", "1"]); // unlike CL.UNASSIGN, this keeps a lasting one
      return ["The raise for ", name(customer.id), " has ended."];
    },
  });
}

export function block(customer) {
  const opened = Date.now();
  const ends = [ending("In 1 hour", customer.now + hour), ending("In 24 hours", customer.now + 24 * hour),
    { label: "When someone unblocks them", words: [] }];
  openDialog({
    title: ["Block ", name(customer.id), "?"],
    body: [text("Every call of this customer will be refused, in every policy."), choice("The block ends", "end", ends)],
    verb: "Block",
    isDestructive: true,
    async act({ end }) {
      checkEnd(customer, opened, ends[end]);
      await customer.change(["CL.ASSIGN", "BLOCK", ...ends[end].words]);
      return [name(customer.id), " is blocked."];
    },
  });
}

export function unblock(customer) {
  openDialog({
    title: ["Unblock ", name(customer.id), "?"],
    body: text("Calls of this customer will pass again, within their limits."),
    verb: "Unblock",
    async act() {
      await customer.change(["CL.UNASSIGN", "BLOCK"]);
      return [name(customer.id), " is no longer blocked."];
    },
  });
}

export function remove(customer, { kind, policy, limit }) {
  const what = kind === "limit" ? `custom limit ${policy} ${limit}` : "exemption";
  openDialog({
    title: [`Remove the ${what} of `, name(customer.id), "?"],
    body: text("The usual limits apply again.", kind === "limit" && " A raise of this limit ends too."),
    verb: "Remove",
    isDestructive: true,
    async act() {
      await customer.change(kind === "limit" ? ["CL.UNASSIGN", "LIMIT", policy, limit] : ["CL.UNASSIGN", "EXEMPT"]);
      return [`The ${what} of `, name(customer.id), " is removed."];
    },
  });
}

export function changePlan(customer) {
  const title = ["Change the plan of ", name(customer.id)];
  if (customer.plansError) {
    openDialog({ title, body: text("The plans cannot be listed. ", customer.plansError.message) });
    return;
  }
  const has = (kind, test = () => true) => customer.assignments.some((a) => a.kind === kind && test(a));
  const hasTemporary = has("plan", ({ ends_at }) => ends_at !== null);
  const options = [el("option", { value: "" }, "No plan (standard limits)"),
    customer.plans.map((plan) => el("option", { value: plan, selected: plan === customer.plan && "" }, plan))];
  openDialog({
    title,
    body: [
      el("label", {}, "Plan", el("select", { id: "new-plan", name: "plan" }, options)),
      text("The plan applies at once and has no end.", hasTemporary && " It replaces the temporary plan.",
        has("limit") && " This customer's raises and custom limits still take precedence, even where the plan allows more."),
    ],
    verb: "Change plan",
    async act({ plan }) {
      const assign = ["CL.ASSIGN", "PLAN", plan];
      await (plan ? customer.change(assign, [...assign, "EXAT", "1"]) : customer.change(["CL.UNASSIGN", "PLAN"]));
      return [name(customer.id), plan ? ` is on the plan ${plan}.` : " has no plan."];
    },
  });
}
