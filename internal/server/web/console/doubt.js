// What a dialog says when it cannot tell whether its change has been made.
import { el } from "./dom.js";
import { assignmentEnd, assignmentText, exact, plural } from "./format.js";

const listed = 10; // limits in use; the page behind the dialog has all

// doubt makes the notice. `error` is what came in place of the answer, if anything. `present` has lines that describe
// the present state, or is the error that kept it from being read.
export function doubt(error, present) {
  const state = present instanceof Error
    ? el("p", {}, "The present state cannot be read either. Check it when the server answers again.")
    : [el("p", {}, "This is the present state:"), el("ul", {}, present.map((line) => el("li", {}, line)))];
  return el("div", { class: "banner warn" },
    el("b", {}, error?.isInEffect ? "Your change has been made, but is not saved" : "Your change may have been made"),
    error && el("p", {}, error.message), state);
}

// customerState describes all that a dialog can change.
export function customerState({ assignments, policies }) {
  const inUse = policies.flatMap(({ policy, limits }) => limits.filter(({ used }) => used > 0).map(({ name, used, limit, unlimited }) =>
    `${policy} ${name}: ${exact(used)}${unlimited ? "" : " of " + exact(limit)} used`));
  if (inUse.length > listed) inUse.splice(listed, Infinity, `And usage in ${plural(inUse.length - listed, "more limit")}`);
  return [
    ...(assignments.length > 0 ? assignments.map((a) => `${assignmentText(a)}, ${assignmentEnd(a)}`) : ["No plan, billing day or exception"]),
    ...policies.filter(({ ban_ends_in_ms }) => ban_ends_in_ms !== null).map(({ policy }) => `Banned in ${policy}`),
    ...(inUse.length > 0 ? inUse : ["Nothing is used"]),
  ];
}
