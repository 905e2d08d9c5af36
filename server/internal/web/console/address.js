// The page's address, which names the customer on show. It is all in the fragment, so it works under any
// path, and no proxy logs the ID.

// addressed returns the { id, db } in the address, or undefined.
export function addressed() {
  const fragment = new URLSearchParams(location.hash.slice(1)), db = fragment.get("db") ?? "0";
  return fragment.get("customer") && /^(0|[1-9]\d{0,8})$/.test(db) ? { id: fragment.get("customer"), db } : undefined;
}

// setAddress makes an entry in the history for a customer, or for none, unless that is the present one.
export function setAddress(id, db) {
  const present = addressed();
  if (present?.id === id && present?.db === db) return;
  const fragment = id && new URLSearchParams(db === "0" ? { customer: id } : { customer: id, db }).toString();
  // A ticket system takes some characters for markup, and punctuation at the end for the sentence's.
  const escaped = fragment?.replace(/\*|[._-]$/g, (c) => "%" + c.charCodeAt(0).toString(16).toUpperCase());
  history.pushState(null, "", id ? "#" + escaped : location.pathname + location.search);
}

// A link to a section leaves the customer in the address.
for (const link of document.querySelectorAll("nav a")) {
  link.addEventListener("click", (event) => {
    event.preventDefault();
    const heading = document.querySelector(link.hash);
    heading.tabIndex = -1;
    heading.scrollIntoView();
    heading.focus();
  });
}
