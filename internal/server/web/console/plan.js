// Changing a customer's plan, for good or until some time.
import { ending, hour, isTemporary } from "./actions.js";
import { openChange, text } from "./change.js";
import { choice } from "./dialog.js";
import { el, name } from "./dom.js";
import { moment } from "./format.js";
import { preview } from "./preview.js";

const isPlan = ({ kind }) => kind === "plan";

// endChoice returns the fields for a plan's end, and a function that reads them. Without an end, `at` is undefined.
function endChoice(now) {
  const ends = [{ label: "Never" }, ending("In 24 hours", now + 24 * hour), ending("In 14 days", now + 14 * 24 * hour), { label: "At another time", isTyped: true }];
  const typed = el("input", { id: "end-time", name: "time", type: "datetime-local" });
  const options = choice("The plan ends", "end", ends);
  options.addEventListener("change", () => (typed.value = "")); // half a date in the hidden field would block the form
  return {
    fields: el("div", { id: "plan-end" }, options,
      el("label", { id: "end-time-field" }, `Date and time in ${Intl.DateTimeFormat().resolvedOptions().timeZone}`, typed)),
    endOf({ end, time }) {
      if (!ends[end].isTyped) return ends[end];
      const at = new Date(time).getTime();
      if (!(at > now)) throw new Error("Enter a date and a time in the future.");
      return ending(ends[end].label, at);
    },
  };
}

// changePlan opens with choices that change nothing, so a trial neither ends nor becomes lasting unless that is chosen.
export const changePlan = (opened) => openChange(opened, (customer) => {
  const { id, now, assignments, plans, plansError } = customer, title = ["Change the plan of ", name(id)];
  if (plansError) return { title, body: text("The plans cannot be listed. ", plansError.message) };
  const temporary = assignments.filter(isPlan).find(isTemporary), lasting = assignments.find((a) => isPlan(a) && !isTemporary(a))?.value ?? "";
  const options = [...new Set(["", ...plans, lasting])].map((plan) => el("option", { value: plan, selected: plan === lasting && "" },
    !plan ? "No plan (standard limits)" : plans.includes(plan) ? plan : `${plan} (not in the policy file)`));
  const fates = temporary && [
    { label: "Keep it", detail: `It hides the lasting plan until ${moment(temporary.ends_at * 1000)}.` },
    { label: "End it now", detail: "The lasting plan applies at once." },
  ];
  const { fields, endOf } = endChoice(now);
  const keeps = (fate) => Boolean(temporary) && fate === "0";

  function forGood({ plan, fate }) {
    const ends = temporary && !keeps(fate);
    if (!plan && (ends || lasting)) return [["CL.UNASSIGN", "PLAN", ...(keeps(fate) ? ["LASTING"] : [])]];
    // The command that ends the temporary plan takes any name in the policy file. With the chosen one, both fail if it has gone.
    const known = plans.includes(plan) ? plan : plans[0];
    return [plan !== lasting && ["CL.ASSIGN", "PLAN", plan], ends && ["CL.ASSIGN", "PLAN", known, "EXAT", "1"]].filter(Boolean);
  }
  // An end for the lasting plan is a cancellation. Unless that plan is removed, it would go on after the end.
  function untilEnd({ plan }, end) {
    if (!plans.includes(plan)) throw new Error("Only a plan of the policy file can have an end. Choose one.");
    return [["CL.ASSIGN", "PLAN", plan, ...end.words], plan === lasting && ["CL.UNASSIGN", "PLAN", "LASTING"]].filter(Boolean);
  }
  const commands = (values) => (endOf(values).at ? untilEnd(values, endOf(values)) : forGood(values));
  const course = ({ plan }, end) => `the plan ${plan} until ${end.detail}, and then ${lasting && lasting !== plan ? `the plan ${lasting}` : "no plan"}.`;

  return {
    title,
    body: [
      el("label", {}, "Plan", el("select", { id: "new-plan", name: "plan" }, options)),
      fields,
      temporary && el("div", { id: "fate" }, choice(`The temporary plan ${temporary.value}`, "fate", fates)),
      assignments.some(({ kind }) => kind === "limit")
        && text("This customer's temporary and custom limits still take precedence, even where the plan allows more."),
    ],
    verb: "Change plan",
    dependsOn: isPlan,
    endsAt: (values) => endOf(values).at,
    commands,
    async preview(values) {
      const end = endOf(values);
      return [
        end.at && text("The customer gets ", course(values, end), temporary && ` This replaces the temporary plan ${temporary.value}.`),
        await preview(customer, commands(values)),
      ];
    },
    done(values) {
      const { plan, fate } = values, end = endOf(values);
      if (end.at) return [name(id), " has ", course(values, end)];
      return [name(id), plan ? ` has the plan ${plan}` : " has no plan", keeps(fate) ? " once the temporary one ends." : "."];
    },
  };
});
