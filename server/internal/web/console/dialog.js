// The dialog in which a change is chosen and confirmed.
import { $, button, el, onSubmit, show } from "./dom.js";

let doneTimer;

// announce reports for a while what has been done.
function announce(text) {
  clearTimeout(doneTimer);
  show($("done"), el("p", {}, text));
  doneTimer = setTimeout(() => show($("done")), 10000);
}

// openDialog asks before it calls act with the form's values. The dialog stays until act has ended,
// and shows its error. What act returns is announced. Without act, the dialog only informs.
export function openDialog({ title, body, verb, isDestructive = false, act }) {
  const previous = document.querySelector("dialog");
  if (previous?.open) return;
  previous?.remove(); // it has closed, but the event that removes it is still to come
  const error = el("p", { id: "dialog-error", class: "bad", role: "alert" });
  const cancel = button(act ? "Cancel" : "Close", () => dialog.close(), { id: "cancel", autofocus: isDestructive && "" });
  const confirm = el("button", { id: "confirm", class: isDestructive ? "primary danger" : "primary" }, verb);
  const form = el("form", {}, el("h2", { id: "dialog-title" }, title), el("div", { id: "dialog-body" }, body), error,
    el("div", { class: "buttons" }, cancel, act && confirm));
  const dialog = el("dialog", { "aria-labelledby": "dialog-title", "aria-describedby": "dialog-body" }, form);
  let isBusy = false;
  onSubmit(form, async () => {
    if (isBusy) return;
    isBusy = cancel.disabled = true;
    show(error);
    try {
      const done = await act(Object.fromEntries(new FormData(form)));
      dialog.close();
      announce(done);
    } catch (failure) {
      show(error, failure.message);
      if (!dialog.open) announce([title, " That failed. ", failure.message]);
    }
    isBusy = cancel.disabled = false;
  });
  dialog.addEventListener("cancel", (event) => isBusy && event.preventDefault());
  dialog.addEventListener("close", () => dialog.remove());
  show($("done"));
  document.body.append(dialog);
  dialog.showModal();
}

// choice makes radio buttons from { label, detail }. The form's value is the index of the chosen one.
export function choice(legend, field, options, chosen = 0) {
  return el("fieldset", {}, el("legend", {}, legend), options.map(({ label, detail }, i) =>
    el("label", { class: "option" }, el("input", { type: "radio", name: field, value: i, checked: i === chosen && "" }),
      el("span", {}, el("b", {}, label), " ", el("small", {}, detail)))));
}
