// What follows from a change. The server works out which limits and top-ups it concerns.
import { post } from "./api.js";
import { el } from "./dom.js";
import { exact, moment, plural } from "./format.js";

const listed = 10; // limits that are spelled out; the others are only named

const banner = (tone, title, ...parts) => el("div", { class: "banner " + tone }, el("b", {}, title), parts);

function list(entries, describe) {
  const others = entries.slice(listed).map(({ name }) => name);
  return [
    el("ul", {}, entries.slice(0, listed).map((entry) => el("li", {}, el("b", {}, entry.name), ": ", describe(entry)))),
    others.length > 0 && el("p", {}, `And in ${plural(others.length, "more limit")}: ${others.join(", ")}.`),
  ];
}

// The usage is left out. A warning that differed with each call could never be confirmed.
function refusalText({ rule, extra, is_off }) {
  if (!rule) return "a ban applies";
  return is_off ? "it allows no calls" : `${rule}${extra ? ` and the top-up of ${exact(extra)} are` : " is"} already used up`;
}

function usageText({ rule, limit, used, used_before, resets_at }) {
  return [`${exact(used)}${limit < 0 ? "" : " of " + exact(limit)} used`, used !== used_before && `, in place of ${exact(used_before)}`, ".",
    el("small", {}, rule, resets_at && `. Resets on ${moment(resets_at)}`, ".")];
}

function topUpText({ amount, is_suspended, is_later, rule, old_end, new_end }) {
  const it = `the top-up of ${exact(amount)}`;
  if (is_later) return `${it} stops applying when the temporary plan or limit ends.`;
  if (is_suspended) {
    const reason = rule ? `the limit is ${rule}, unless it has moved here from that period` : "the plan lacks this limit";
    return `${it} does not apply while ${reason}. It still ends on ${moment(old_end)}.`;
  }
  return `what is left of ${it} moves to the new period. It ends ${new_end < old_end ? "on" : "no later than"} ${moment(new_end)}, in place of ${moment(old_end)}.`;
}

// preview returns what to know before sending these commands for a customer. It throws if they are invalid.
export async function preview({ id, db, callPlan }, commands) {
  let usage, refused, top_ups, rule, lowers;
  try {
    ({ usage, refused, top_ups, rule, lowers } = await post("preview", { ID: id, DB: db, CallPlan: callPlan, Commands: commands }, "CL.POLICY|LIST"));
  } catch (error) {
    if (error.code !== "NOPERM") throw error;
    return banner("warn", "This may refuse calls, or start a fresh month", el("p", {}, "The console cannot tell. ", error.message));
  }
  const fresh = usage.filter(({ is_fresh }) => is_fresh), isInUse = ({ used, used_before }) => used + used_before > 0;
  return [
    rule && el("p", {}, "That is ", el("b", {}, rule), "."),
    lowers && banner("warn", "This lowers the limit", el("p", {}, "The customer gets a lower rate or a smaller burst than now.")),
    refused.length > 0 && banner("bad", "Calls will be refused at once", list(refused, refusalText)),
    top_ups.length > 0 && banner("warn", top_ups.some(({ is_suspended }) => is_suspended) ? "This suspends a top-up" : "This moves the end of a top-up", list(top_ups, topUpText)),
    fresh.length > 0 && banner("warn", "This starts a new count",
      el("p", {}, "The new month began within the last 24 hours, so it counts as just bought:"), list(fresh, () => "the count starts at 0.")),
    // This is no banner, since it differs with each call.
    usage.length > 0 && el("div", { id: "new-usage" }, el("p", {}, "After this change:"), list(usage.toSorted((a, b) => isInUse(b) - isInUse(a)), usageText)),
  ];
}
