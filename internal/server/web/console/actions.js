// The changes that support can make. Each dialog names the customer and says what will happen.
import { isAbout, openChange, text } from "./change.js";
import { choice } from "./dialog.js";
import { el, name } from "./dom.js";
import { exact, moment } from "./format.js";

export const hour = 3600e3;

// ending makes an option for when a change ends. The end is a whole minute, so it is the one shown.
export function ending(label, ms) {
  const at = Math.round(ms / 60000) * 60000;
  return { label, at, detail: moment(at), words: ["EXAT", String(at / 1000)] };
}

export const isTemporary = ({ ends_at }) => ends_at !== null;

// nothingLeft is the dialog for a change that has been made meanwhile.
export const nothingLeft = (title) => ({ title, body: text("There is nothing left to do.") });

export const reset = (customer, policy) => openChange(customer, ({ id }) => ({
  title: ["Reset the usage of ", name(id), "?"],
  body: text(`Usage in ${policy ? `the policy “${policy}”` : "every policy"} goes back to 0, and any ban there ends.`,
    " This cannot be undone. The plan, top-ups, custom limits and blocks stay, and so do the keys of CL.THROTTLE."),
  verb: "Reset usage",
  isDestructive: true,
  preview: false,
  commands: () => [policy ? ["CL.RESET", policy] : ["CL.RESET"]],
  done: () => ["The usage of ", name(id), " is reset."],
}));

export const liftBan = (customer, policy) => openChange(customer, ({ id, policies }) => {
  const usedUp = policies.find((p) => p.policy === policy)?.limits.find(({ remaining, shadow }) => remaining === 0 && !shadow);
  return {
    title: ["Lift the ban on ", name(id), "?"],
    body: [
      text(`The ban in the policy “${policy}” ends now. What has been used stays counted.`),
      usedUp && el("div", { class: "banner warn" }, el("b", {}, "Calls will still be refused"),
        text(`The limit of ${usedUp.text} is used up, and a refusal can start a new ban. To let calls pass now, reset the usage instead.`)),
    ],
    verb: "Lift ban",
    preview: false,
    commands: () => [["CL.RESET", policy, "BAN"]],
    done: () => ["The ban on ", name(id), " is lifted."],
  };
});

// endTemporary ends a temporary plan or override now.
export const endTemporary = (customer, assignment) => openChange(customer, ({ id, assignments }) => {
  const { kind, policy, limit } = assignment, what = kind === "plan" ? "temporary plan" : "temporary limit";
  const title = [`End the ${what} for `, name(id), "?"], present = assignments.filter(isAbout(assignment)).find(isTemporary);
  if (!present) return nothingLeft(title);
  return {
    title,
    body: text(`The temporary ${kind === "plan" ? `plan ${present.value}` : `limit of ${present.text}`} ends now.`),
    verb: `End ${what}`,
    isDestructive: true,
    dependsOn: isAbout(assignment),
    // Unlike CL.UNASSIGN, this keeps a lasting one.
    commands: () => [["CL.ASSIGN", ...(kind === "plan" ? ["PLAN"] : ["LIMIT", policy, limit]), present.value, "EXAT", "1"]],
    done: () => [`The ${what} for `, name(id), " has ended."],
  };
});

export const block = (customer) => openChange(customer, ({ id, now }) => {
  const ends = [ending("In 1 hour", now + hour), ending("In 24 hours", now + 24 * hour), { label: "When someone unblocks them", words: [] }];
  return {
    title: ["Block ", name(id), "?"],
    body: [
      text("Every policy will refuse this customer's calls."),
      text("A block reaches policies only. It does not stop calls that bring their own limit, such as CL.THROTTLE, even on a key of the same name."),
      choice("The block ends", "end", ends),
    ],
    verb: "Block",
    isDestructive: true,
    preview: false,
    endsAt: ({ end }) => ends[end].at,
    commands: ({ end }) => [["CL.ASSIGN", "BLOCK", ...ends[end].words]],
    done: () => [name(id), " is blocked."],
  };
});

export const unblock = (customer) => openChange(customer, ({ id, blocked }) => {
  const title = ["Unblock ", name(id), "?"];
  if (!blocked) return nothingLeft(title);
  return {
    title,
    body: text("Calls of this customer will pass again, within their limits."),
    verb: "Unblock",
    preview: false,
    commands: () => [["CL.UNASSIGN", "BLOCK"]],
    done: () => [name(id), " is no longer blocked."],
  };
});

export const remove = (customer, assignment) => openChange(customer, ({ id, assignments }) => {
  const { kind, policy, limit } = assignment, present = assignments.find(isAbout(assignment));
  const [what, effect] = {
    limit: [`custom limit ${policy} ${limit}`, "The usual limits apply again. A temporary limit in its place ends too."],
    extra: [`top-up on ${policy} ${limit}`, `The whole top-up of ${exact(Number(present?.value))} is removed. What has been used stays counted.`],
    exempt: ["exemption", "The usual limits apply again."],
  }[kind];
  const title = [`Remove the ${what} of `, name(id), "?"];
  if (!present) return nothingLeft(title);
  return {
    title,
    body: text(effect),
    verb: "Remove",
    isDestructive: true,
    dependsOn: isAbout(assignment),
    commands: () => [["CL.UNASSIGN", kind.toUpperCase(), ...(policy ? [policy, limit] : [])]],
    done: () => [`The ${what} of `, name(id), " is removed."],
  };
});

export const erase = (customer) => openChange(customer, ({ id }) => ({
  title: ["Erase ", name(id), "?"],
  body: [
    text("This removes the plan, the billing day, top-ups, custom limits, any block or exemption, and all usage and bans in policies. It cannot be undone."),
    text("If the ID calls again, it starts a new count in every limit, as a new customer. The server's log keeps the ID."),
  ],
  verb: "Erase customer",
  isDestructive: true,
  commands: () => [["CL.UNASSIGN", "ALL"], ["CL.RESET"]],
  done: () => [name(id), " is erased."],
}));

export const changeBillingDay = (customer) => openChange(customer, ({ id, cycle }) => {
  const [beginning, presentZone = ""] = cycle?.split("@") ?? [];
  const [present, presentTime = ""] = beginning?.split("T") ?? [];
  const days = Array.from({ length: 31 }, (_, i) => String(i + 1));
  return {
    title: ["Change the billing day of ", name(id)],
    body: [
      text("Monthly limits begin on this day, unless they name their own. A month that is too short begins on its last day."),
      el("label", {}, "Day of the month", el("select", { id: "day", name: "day" }, el("option", { value: "" }, "None"),
        days.map((day) => el("option", { selected: day === present && "" }, day)))),
      el("label", {}, "Time of day", el("input", {
        id: "time", name: "time", value: presentTime, placeholder: "00:00:00", autocomplete: "off", spellcheck: "false",
      })),
      el("label", {}, "Time zone", el("input", {
        id: "zone", name: "zone", value: presentZone, list: "zones", placeholder: "That of each limit", autocomplete: "off", spellcheck: "false",
      })),
      el("datalist", { id: "zones" }, Intl.supportedValuesOf("timeZone").map((value) => el("option", { value }))),
    ],
    verb: "Change billing day",
    commands({ day, time, zone }) {
      if (!day && time.trim() && time !== presentTime) throw new Error("A time needs a day.");
      if (!day && zone.trim() && zone !== presentZone) throw new Error("A time zone needs a day.");
      const begins = time.trim() ? `${day}T${time.trim()}` : day;
      return [day ? ["CL.ASSIGN", "CYCLE", zone.trim() ? `${begins}@${zone.trim()}` : begins] : ["CL.UNASSIGN", "CYCLE"]];
    },
    done: ({ day, time }) => [name(id), day ? ` has the billing day ${day}${time.trim() && " at " + time.trim()}.` : " has no billing day."],
  };
});
