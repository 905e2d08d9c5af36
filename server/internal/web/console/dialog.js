// The dialog in which a change is chosen and confirmed.
import { $, button, el, onSubmit, show } from "./dom.js";

const typingPauseMs = 250;

let doneTimer;

// announce reports for a while what has been done.
function announce(text) {
  clearTimeout(doneTimer);
  show($("done"), el("p", {}, text));
  doneTimer = setTimeout(() => show($("done")), 10000);
}

// openDialog asks before it calls act with the form's values. The dialog stays until act has ended,
// and shows its error. What act returns is announced. Without act, the dialog only informs.
//
// preview gets the values too, whenever they change, and returns what follows from them. If that has a
// banner, act is called only once the same banner has been on show.
export function openDialog({ title, body, verb, isDestructive = false, preview, act }) {
  const previous = document.querySelector("dialog");
  if (previous?.open) return;
  previous?.remove(); // it has closed, but the event that removes it is still to come
  const error = el("p", { id: "dialog-error", class: "bad", role: "alert" });
  const outlook = el("div", { id: "dialog-preview", role: "status" });
  const cancel = button(act ? "Cancel" : "Close", () => dialog.close(), { id: "cancel", autofocus: isDestructive && "" });
  const confirm = el("button", { id: "confirm", class: isDestructive ? "primary danger" : "primary" }, verb);
  const form = el("form", {}, el("h2", { id: "dialog-title" }, title), el("div", { id: "dialog-body" }, body), outlook, error,
    el("div", { class: "buttons" }, cancel, act && confirm));
  const dialog = el("dialog", { "aria-labelledby": "dialog-title", "aria-describedby": "dialog-body" }, form);
  const values = () => Object.fromEntries(new FormData(form));
  const warning = () => outlook.querySelector(".banner")?.textContent;
  let isBusy = false, previews = 0, previewTimer;
  // look updates the preview, and returns whether it is still that of the form's values.
  async function look() {
    clearTimeout(previewTimer);
    const mine = ++previews;
    let parts, failure;
    try {
      parts = await preview(values());
    } catch (thrown) {
      failure = thrown;
    }
    if (mine !== previews) return false;
    show(outlook, parts);
    show(error, failure?.message);
    outlook.ariaBusy = false;
    return !failure;
  }
  function lookSoon(ms) {
    clearTimeout(previewTimer);
    previews++;
    outlook.ariaBusy = true;
    previewTimer = setTimeout(look, ms);
  }
  async function mayAct() {
    const seen = warning();
    if (!(await look())) return false;
    if (!warning() || warning() === seen) return true;
    show(error, "Nothing has changed yet. Read the warning, and confirm again.");
    return false;
  }
  onSubmit(form, async () => {
    if (isBusy) return;
    isBusy = cancel.disabled = true;
    show(error);
    try {
      if (!preview || ((await mayAct()) && dialog.open)) {
        const done = await act(values());
        dialog.close();
        announce(done);
      }
    } catch (failure) {
      show(error, failure.message);
      if (!dialog.open) announce([title, " That failed. ", failure.message]);
    }
    isBusy = cancel.disabled = false;
  });
  dialog.addEventListener("cancel", (event) => isBusy && event.preventDefault());
  dialog.addEventListener("close", () => {
    dialog.remove();
    // The button that opened the dialog may have gone with what it removed.
    if (document.activeElement === document.body) $("customer-name")?.focus({ preventScroll: true });
  });
  if (preview) {
    form.addEventListener("input", () => lookSoon(typingPauseMs));
    lookSoon(0);
  }
  show($("done"));
  document.body.append(dialog);
  dialog.showModal();
  document.activeElement.select?.(); // so that typing replaces a suggested amount
}

// choice makes radio buttons from { label, detail }. The form's value is the index of the chosen one.
export function choice(legend, field, options, chosen = 0) {
  return el("fieldset", {}, el("legend", {}, legend), options.map(({ label, detail }, i) =>
    el("label", { class: "option" }, el("input", { type: "radio", name: field, value: i, checked: i === chosen && "" }),
      el("span", {}, el("b", {}, label), " ", el("small", {}, detail)))));
}
