// The page's address, which names the customer or key on show. It is all in the fragment, so it works under any
// path, and no proxy logs the ID.

// addressed returns the { id, kind, db } in the address, or undefined. kind is "customer" or "key". A key
// without a database may be in any.
export function addressed() {
  const fragment = new URLSearchParams(location.hash.slice(1));
  const kind = ["customer", "key"].find((word) => fragment.get(word)), db = fragment.get("db");
  if (!kind || !/^(0|[1-9]\d{0,8})$/.test(db ?? "0")) return undefined;
  return { id: fragment.get(kind), kind, db: kind === "key" && db === null ? undefined : Number(db) };
}

// fragmentOf reverses addressed.
export function fragmentOf({ id, kind, db }) {
  const fragment = new URLSearchParams({ [kind]: id });
  if (kind === "key" ? db !== undefined : db > 0) fragment.set("db", db);
  // A ticket system takes some characters for markup, and punctuation at the end for the sentence's.
  return "#" + fragment.toString().replace(/\*|[._-]$/g, (c) => "%" + c.charCodeAt(0).toString(16).toUpperCase());
}

// setAddress makes an entry in the history for a name, or for none, unless that is the present one.
export function setAddress(address) {
  const [present, next] = [addressed(), address].map((one) => one && fragmentOf(one));
  if (present !== next) history.pushState(null, "", next ?? location.pathname + location.search);
}

// A link to a section leaves the name in the address.
for (const link of document.querySelectorAll("nav a")) {
  link.addEventListener("click", (event) => {
    event.preventDefault();
    const heading = document.querySelector(link.hash);
    heading.tabIndex = -1;
    heading.scrollIntoView();
    heading.focus();
  });
}
