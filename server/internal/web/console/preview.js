// The warning that a change starts a new count. The server works out which limits it concerns.
import { post } from "./api.js";
import { el } from "./dom.js";
import { plural } from "./format.js";

const listed = 10; // limits that are spelled out; the others are only named

const warning = (title, ...parts) => el("div", { class: "banner warn" }, el("b", {}, title), parts);

// preview returns what to know before sending these commands for a customer. It throws if they are invalid.
export async function preview({ id, db, callPlan }, ...commands) {
  let anew, rule;
  try {
    ({ anew, rule } = await post("preview", { ID: id, DB: db, CallPlan: callPlan, Commands: commands }, "CL.POLICY|LIST"));
  } catch (error) {
    if (error.code !== "NOPERM") throw error;
    return warning("This may start a new count", el("p", {}, "The console cannot tell for which limits. ", error.message));
  }
  const others = anew.slice(listed).map(({ name }) => name);
  return [
    rule && el("p", {}, "That is ", el("b", {}, rule), "."),
    anew.length > 0 && warning("This starts a new count",
      el("p", {}, `What has been used does not carry over in ${anew.length === 1 ? "this limit" : "these limits"}:`),
      el("ul", {}, anew.slice(0, listed).map(({ name, before, after }) => el("li", {}, el("b", {}, name), `: ${before} becomes ${after}`))),
      others.length > 0 && el("p", {}, `And in ${plural(others.length, "more limit")}: ${others.join(", ")}.`)),
  ];
}
