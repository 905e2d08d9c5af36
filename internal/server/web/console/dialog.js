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

// Outdated is thrown to give the open dialog other content, with a notice that says why.
export class Outdated extends Error {
  constructor(content, notice) {
    super("It was out of date.");
    Object.assign(this, { content, notice });
  }
}

// openDialog takes { title, body, verb, isDestructive, check, preview, act }, and asks before it calls act with
// the form's values. The dialog stays until act has ended, and shows its error. What act returns is announced.
// Without act, the dialog only informs. check gets the values first, and stops the rest if it throws.
//
// preview gets the values too, whenever they change, and returns what follows from them. If that has
// banners, act is called only once the same ones have been on show.
export function openDialog(content) {
  const previous = document.querySelector("dialog");
  if (previous?.open) return;
  previous?.remove(); // it has closed, but the event that removes it is still to come
  const heading = el("h2", { id: "dialog-title" }), body = el("div", { id: "dialog-body" });
  const notice = el("div", { id: "dialog-notice", role: "alert", tabindex: -1 });
  const error = el("p", { id: "dialog-error", class: "bad", role: "alert" });
  const outlook = el("div", { id: "dialog-preview", role: "status" });
  const cancel = button("", () => dialog.close(), { id: "cancel", autofocus: content.isDestructive ? "" : false });
  const confirm = el("button", { id: "confirm" });
  const form = el("form", {}, heading, notice, body, outlook, error, el("div", { class: "buttons" }, cancel, confirm));
  const dialog = el("dialog", { "aria-labelledby": "dialog-title", "aria-describedby": "dialog-body" }, form);
  const values = () => Object.fromEntries(new FormData(form));
  const warning = () => [...outlook.querySelectorAll(".banner")].map((banner) => banner.textContent).join("");
  const entered = new Map(); // what the user has put into each field; of radio buttons, the label
  const entryOf = (field) => (field.type === "radio" ? field.parentNode.querySelector("b").textContent : field.value);
  let isBusy = false, previews = 0, previewTimer;
  // draw shows the content. Fields that the user has not touched get its values, and the others keep theirs.
  function draw(why) {
    show(heading, content.title);
    show(notice, why);
    notice.hidden = !why;
    body.replaceChildren(...el("div", {}, content.body).childNodes);
    for (const field of body.querySelectorAll("[name]")) {
      const entry = entered.get(field.name);
      if (field.type === "radio") field.checked ||= entry === entryOf(field);
      else if (entry !== undefined) field.value = entry;
    }
    show(cancel, content.act ? "Cancel" : "Close");
    show(confirm, content.verb);
    Object.assign(confirm, { hidden: !content.act, className: content.isDestructive ? "primary danger" : "primary" });
    show(outlook);
    lookSoon(0);
  }
  // look updates the preview, and returns whether it is still that of the form's values.
  async function look() {
    clearTimeout(previewTimer);
    const mine = ++previews;
    let parts, failure;
    try {
      parts = await content.preview(values());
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
    outlook.ariaBusy = Boolean(content.preview);
    if (content.preview) previewTimer = setTimeout(look, ms);
  }
  async function mayAct() {
    const seen = warning();
    await content.check?.(values());
    if (!content.preview) return true;
    if (!(await look())) return false;
    if (!warning() || warning() === seen) return true;
    show(error, "Nothing has changed yet. Read the warning, and confirm again.");
    return false;
  }
  onSubmit(form, async () => {
    if (isBusy || !content.act) return;
    isBusy = cancel.disabled = true;
    show(error);
    try {
      if ((await mayAct()) && dialog.open) {
        const done = await content.act(values());
        dialog.close();
        announce(done);
      }
    } catch (failure) {
      if (!dialog.open) {
        announce([content.title, " That failed. ", failure.message]);
      } else if (failure instanceof Outdated) {
        content = failure.content;
        draw(failure.notice);
        notice.focus(); // so that it is in view, and another Enter confirms nothing
      } else {
        show(error, failure.message);
      }
    }
    isBusy = cancel.disabled = false;
  });
  dialog.addEventListener("cancel", (event) => isBusy && event.preventDefault());
  dialog.addEventListener("close", () => {
    dialog.remove();
    // The button that opened the dialog may have gone with what it removed.
    if (document.activeElement === document.body) ($("customer-name") ?? $("key-name"))?.focus({ preventScroll: true });
  });
  form.addEventListener("input", ({ target }) => {
    entered.set(target.name, entryOf(target));
    lookSoon(typingPauseMs);
  });
  draw();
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
