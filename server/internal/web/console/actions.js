// The changes that support can make. Each dialog names the customer and says what will happen.
import { choice, openDialog } from "./dialog.js";
import { el, name } from "./dom.js";
import { moment } from "./format.js";
import { preview } from "./preview.js";

export const hour = 3600e3;
export const text = (...parts) => el("p", {}, parts);

// ending makes an option for when a change ends. The end is a whole minute, so it is the one shown.
export function ending(label, ms) {
  const at = Math.round(ms / 60000) * 60000;
  return { label, at, detail: moment(at), words: ["EXAT", String(at / 1000)] };
}

// checkEnd guards against a dialog that was left open: the server takes a past end as an order to remove.
export function checkEnd(customer, opened, { at }) {
  if (at <= customer.now + Date.now() - opened) throw new Error("That time has passed. Cancel, and start again.");
}

export function reset(customer, policy) {
  const id = () => name(customer.id);
  const isBanned = policy && policy.ban_ends_in_ms !== null;
  openDialog({
    title: [isBanned ? "Lift the ban on " : "Reset the usage of ", id(), "?"],
    body: text(`Usage in ${policy ? `the policy “${policy.policy}”` : "every policy"} goes back to 0, and any ban there ends.`,
      " This cannot be undone. The plan, top-ups, custom limits and blocks stay."),
    verb: isBanned ? "Lift ban" : "Reset usage",
    isDestructive: true,
    async act() {
      await customer.change(policy ? ["CL.RESET", policy.policy] : ["CL.RESET"]);
      return ["The usage of ", id(), " is reset."];
    },
  });
}

// endTemporary ends a temporary plan or override now.
export function endTemporary(customer, { kind, policy, limit, value, text: rule }) {
  const what = kind === "plan" ? "temporary plan" : "raise";
  // Unlike CL.UNASSIGN, this keeps a lasting one.
  const command = ["CL.ASSIGN", ...(kind === "plan" ? ["PLAN"] : ["LIMIT", policy, limit]), value, "EXAT", "1"];
  openDialog({
    title: [`End the ${what} for `, name(customer.id), "?"],
    body: text(`The temporary ${kind === "plan" ? `plan ${value}` : `limit of ${rule}`} ends now.`,
      " If more has been used than the usual limit allows, calls are refused."),
    verb: `End ${what}`,
    isDestructive: true,
    preview: () => preview(customer, command),
    async act() {
      await customer.change(command);
      return [`The ${what} for `, name(customer.id), " has ended."];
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
  const [what, effect] = {
    limit: [`custom limit ${policy} ${limit}`, "The usual limits apply again. A temporary limit in its place ends too."],
    extra: [`top-up on ${policy} ${limit}`, "What has been used stays counted. If that is more than the limit allows, calls are refused."],
    exempt: ["exemption", "The usual limits apply again."],
  }[kind];
  const command = ["CL.UNASSIGN", kind.toUpperCase(), ...(policy ? [policy, limit] : [])];
  openDialog({
    title: [`Remove the ${what} of `, name(customer.id), "?"],
    body: text(effect),
    verb: "Remove",
    isDestructive: true,
    preview: kind === "limit" && (() => preview(customer, command)),
    async act() {
      await customer.change(command);
      return [`The ${what} of `, name(customer.id), " is removed."];
    },
  });
}

export function erase(customer) {
  openDialog({
    title: ["Erase ", name(customer.id), "?"],
    body: [
      text("This removes the plan, the billing day, top-ups, custom limits, any block or exemption, all usage and all bans. It cannot be undone."),
      text("If the ID calls again, it starts a new count in every limit, as a new customer. The server's log keeps the ID."),
    ],
    verb: "Erase customer",
    isDestructive: true,
    async act() {
      await customer.change(["CL.UNASSIGN", "ALL"], ["CL.RESET"]);
      return [name(customer.id), " is erased."];
    },
  });
}

export function changeBillingDay(customer) {
  const [present, presentZone = ""] = customer.cycle?.split("@") ?? [];
  const days = Array.from({ length: 31 }, (_, i) => String(i + 1));
  function command({ day, zone }) {
    if (!day && zone.trim() && zone !== presentZone) throw new Error("A time zone needs a day.");
    return day ? ["CL.ASSIGN", "CYCLE", zone.trim() ? `${day}@${zone.trim()}` : day] : ["CL.UNASSIGN", "CYCLE"];
  }
  openDialog({
    title: ["Change the billing day of ", name(customer.id)],
    body: [
      text("Monthly limits begin on this day, unless they name their own. A month that is too short begins on its last day."),
      el("label", {}, "Day of the month", el("select", { id: "day", name: "day" }, el("option", { value: "" }, "None"),
        days.map((day) => el("option", { selected: day === present && "" }, day)))),
      el("label", {}, "Time zone", el("input", {
        id: "zone", name: "zone", value: presentZone, list: "zones", placeholder: "That of each limit", autocomplete: "off", spellcheck: "false",
      })),
      el("datalist", { id: "zones" }, Intl.supportedValuesOf("timeZone").map((value) => el("option", { value }))),
    ],
    verb: "Change billing day",
    preview: (values) => preview(customer, command(values)),
    async act(values) {
      await customer.change(command(values));
      return [name(customer.id), values.day ? ` has the billing day ${values.day}.` : " has no billing day."];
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
  const commands = (plan) => (plan ? [["CL.ASSIGN", "PLAN", plan], ["CL.ASSIGN", "PLAN", plan, "EXAT", "1"]] : [["CL.UNASSIGN", "PLAN"]]);
  openDialog({
    title,
    body: [
      el("label", {}, "Plan", el("select", { id: "new-plan", name: "plan" }, options)),
      text("The plan applies at once and has no end.", hasTemporary && " It replaces the temporary plan.",
        has("limit") && " This customer's temporary and custom limits still take precedence, even where the plan allows more.",
        has("extra") && " Top-ups stay."),
    ],
    verb: "Change plan",
    preview: ({ plan }) => preview(customer, ...commands(plan)),
    async act({ plan }) {
      await customer.change(...commands(plan));
      return [name(customer.id), plan ? ` is on the plan ${plan}.` : " has no plan."];
    },
  });
}
