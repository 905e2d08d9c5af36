// Building and updating the page. Strings only ever become text nodes, never markup.

export const $ = (id) => document.getElementById(id);

// nodes flattens children, and leaves out those that a condition has turned off.
const nodes = (children) => children.flat(Infinity).filter(Boolean);

// el makes an element. An attribute that is false or undefined is left out.
export function el(name, { onclick, ...attributes } = {}, ...children) {
  const made = document.createElement(name);
  made.onclick = onclick ?? null;
  for (const [attribute, value] of Object.entries(attributes)) {
    if (value !== false && value !== undefined) made.setAttribute(attribute, value);
  }
  made.append(...nodes(children));
  return made;
}

export const button = (text, onclick, attributes = {}) => el("button", { type: "button", onclick, ...attributes }, text);

// name shows an ID or a key with all its spaces, and keeps its direction from the text around it.
export const name = (text) => el("bdi", { class: "name" }, text);

// hashedName shows the key prefix that stands for an ID that is too long to be stored.
export const hashedName = (prefix) => [el("span", { title: prefix }, prefix.slice(0, 17) + "…"),
  el("small", {}, " A long ID, stored as a hash. Find it by the whole ID.")];

// show gives an element these children. It changes only what differs, so that a refresh keeps the
// focus, a selection and a screen reader's place.
export function show(parent, ...children) {
  update(parent, el("div", {}, children));
}

function update(parent, model) {
  const wanted = [...model.childNodes];
  while (parent.childNodes.length > wanted.length) parent.lastChild.remove();
  wanted.forEach((node, i) => {
    const old = parent.childNodes[i];
    if (!old) {
      parent.append(node);
    } else if (old.nodeName !== node.nodeName) {
      old.replaceWith(node);
    } else if (node instanceof Text) {
      if (old.data !== node.data) old.data = node.data;
    } else {
      for (const attribute of new Set([...old.getAttributeNames(), ...node.getAttributeNames()])) {
        const value = node.getAttribute(attribute);
        if (value === null) old.removeAttribute(attribute);
        else if (value !== old.getAttribute(attribute)) old.setAttribute(attribute, value);
      }
      old.onclick = node.onclick;
      update(old, node);
    }
  });
}

// showFacts fills a description list with pairs of a term and its text.
export function showFacts(list, facts) {
  show(list, facts.map(([term, text]) => [el("dt", {}, term), el("dd", {}, text)]));
}

// row makes a table's row, in which strings are figures.
export const row = (...cells) => el("tr", {}, cells.map((cell) => el("td", { class: typeof cell === "string" && "number" }, cell)));

// onSubmit handles a form within the page.
export function onSubmit(form, act) {
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    act();
  });
}
