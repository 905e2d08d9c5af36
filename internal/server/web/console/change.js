// A dialog that changes a customer, and never overwrites what has changed while it was open.
import { mayHaveRun } from "./api.js";
import { openDialog, Outdated } from "./dialog.js";
import { el } from "./dom.js";
import { customerState, doubt } from "./doubt.js";
import { assignmentEnd, assignmentText } from "./format.js";
import { preview } from "./preview.js";

const maxTries = 3; // of a change that fails for nothing that matters, as when an unrelated assignment ends

export const text = (...parts) => el("p", {}, parts);

// isAbout makes a test for the assignments that have the same subject as one.
export const isAbout = (a) => (b) => a.kind === b.kind && a.policy === b.policy && a.limit === b.limit;

// differences lists what the user must know before a change is made: all that commands have changed, and the
// end of an assignment that the change depends on.
function differences(before, after, dependsOn = () => false) {
  const lacking = (from, other) => from.assignments.filter((a) =>
    !other.assignments.some((b) => isAbout(a)(b) && a.value === b.value && a.ends_at === b.ends_at));
  const hasEnded = ({ ends_at }) => ends_at !== null && (ends_at - 1) * 1000 <= after.now; // ends_at is rounded up
  const item = (word, ...parts) => el("li", {}, el("b", {}, word), " ", parts);
  return [
    ...lacking(before, after).filter((a) => !hasEnded(a) || dependsOn(a)).map((a) => item(hasEnded(a) ? "Ended:" : "No longer:", assignmentText(a))),
    ...lacking(after, before).map((a) => item("Now:", assignmentText(a), ", ", assignmentEnd(a))),
  ];
}

// openChange opens the dialog that describe makes for a customer. If the customer has changed by the time it is
// confirmed, describe makes it again, and nothing is sent.
//
// describe returns { title, body, verb, isDestructive, commands, done, dependsOn, endsAt, preview }, or only the first
// two if there is nothing to do. dependsOn tests an assignment. The other functions get the form's values.
// preview replaces the server's, and false turns it off.
export function openChange(customer, describe) {
  openDialog(contentFor(customer, describe));
}

function contentFor(customer, describe) {
  const change = describe(customer);
  if (!change.commands) return change;
  let latest = customer;
  // Once the change may have run, any difference may be its own work, and offering it again could add a top-up twice.
  // That holds for the answer "outdated" too, since a browser or a proxy repeats a request whose connection has broken.
  let mayBeMade = false;
  const isChanged = (present) => differences(customer, present, change.dependsOn).length > 0;
  async function check(values) {
    latest = await customer.reload();
    if (mayBeMade && isChanged(latest)) throw new Outdated({ title: change.title }, doubt(undefined, customerState(latest)));
    const items = differences(customer, latest, change.dependsOn);
    const title = items.length > 0 ? "This customer has changed meanwhile" : change.endsAt?.(values) <= latest.now && "The end that you chose has passed";
    if (!title) return;
    const next = contentFor(latest, describe);
    customer.refresh();
    throw new Outdated(next, el("div", { class: "banner warn" }, el("b", {}, title), items.length > 0 && el("ul", {}, items),
      text("Your change has not been made.", next.act && " What follows is up to date. Confirm again if you still want it.")));
  }
  // explain throws a change's error, with the present state unless it is certain that nothing has changed.
  async function explain(error) {
    mayBeMade ||= mayHaveRun(error);
    const present = await customer.reload().catch((failure) => failure), isKnown = !(present instanceof Error);
    const hasChanged = isKnown && isChanged(present); // as when only the second of two commands has failed
    if (!mayHaveRun(error) && !hasChanged) throw error;
    // While nothing differs, it is safe to confirm again: the server takes only a change of what the dialog has seen.
    throw new Outdated(hasChanged ? { title: change.title } : content, doubt(error, isKnown ? customerState(present) : present));
  }
  const content = {
    ...change,
    check,
    preview: change.preview ?? ((values) => preview(customer, change.commands(values))),
    async act(values) {
      const commands = change.commands(values);
      if (commands.length === 0) throw new Error("That would change nothing.");
      for (let tries = 0; tries < maxTries; tries++) {
        if (await latest.change(commands).catch(explain)) return change.done(values);
        mayBeMade = true;
        await check(values);
      }
      throw new Error("This customer keeps changing, so your change has not been made. Try again.");
    },
  };
  return content;
}
