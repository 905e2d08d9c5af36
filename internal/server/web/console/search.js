// The one search. A name can be a key, a customer or both, so it asks for both and shows what there is.
import { addressed, setAddress } from "./address.js";
import { loadPlans, readCustomer, showCustomer } from "./customer.js";
import { $, button, el, onSubmit, show } from "./dom.js";
import { readKey, showKey } from "./key.js";
import { keyVerdict, otherKeys } from "./key-view.js";
import { offerDatabase, server } from "./server.js";
import { problem } from "./signin.js";

// search is { id, db, keyDB, parts, key, customer, find, refresh }. db is the customer's database, and keyDB the
// key's, once that is known. key and customer are the latest answers, or { error }. parts has "key" and
// "customer" from when they are first shown, so that a reset does not put other buttons under the pointer.
let search;
let requests = 0; // only the answer to the latest request is shown
let latestRefresh;
let accessError; // what keeps this user from any search, such as a missing password

export function forgetSearch() {
  search = undefined;
  requests++;
  render();
}

// prepareSearch loads the plans, and so finds out early that a password is needed.
export async function prepareSearch() {
  const error = await loadPlans();
  accessError = error?.code === "NOPERM" ? undefined : error;
  render();
}

// find looks up a name exactly as it is written. `kind` says whether `db` is that of a "key" or of a "customer".
async function find(id, { kind = server.hasPolicies ? "customer" : "key", db } = {}) {
  if (kind === "customer" && db !== undefined && String(db) !== $("db").value) {
    offerDatabase(String(db));
    $("db").value = db;
    document.dispatchEvent(new Event("databasechange"));
  }
  $("id").value = id;
  search = { id, db: Number($("db").value), keyDB: kind === "key" ? db : undefined, parts: new Set(), find: openName, refresh: refreshSearch };
  setAddress({ id, kind, db: kind === "key" ? db : search.db });
  render();
  await Promise.all([prepareSearch(), refreshSearch()]);
}

// openName shows a name that was chosen from a list, and takes the focus there unless it has moved on.
export async function openName(id, where) {
  const from = document.activeElement;
  $("find-title").scrollIntoView({ block: "nearest" });
  await find(id, where);
  if ([from, document.body].includes(document.activeElement)) ($(`${where?.kind}-name`) ?? $("customer-name") ?? $("key-name") ?? $("id")).focus();
}

// followAddress shows the name in the page's address, or none.
export function followAddress() {
  const address = addressed();
  document.querySelector("dialog")?.close(); // it is about the name before
  if (address) return find(address.id, address);
  $("id").value = "";
  forgetSearch();
  return prepareSearch();
}

// refreshSearch returns when the page shows the answer. If another refresh has begun meanwhile, that
// is its answer, so that a caller can rely on the page, as to place the focus.
export async function refreshSearch() {
  latestRefresh = load();
  for (let awaited; awaited !== latestRefresh;) await (awaited = latestRefresh);
}

async function load() {
  if (!search) return accessError && !accessError.isDenied && prepareSearch();
  const mine = ++requests;
  // What was denied is not asked again, since each try would be an entry in ACL LOG.
  const again = (last, read) => (last?.error?.isDenied ? last : read(search).catch((error) => ({ error })));
  const [key, customer] = await Promise.all([again(search.key, readKey), again(search.customer, readCustomer)]);
  if (mine !== requests) return;
  Object.assign(search, { key, customer, keyDB: search.keyDB ?? key.state?.db });
  const { parts } = search;
  if (search.keyDB !== undefined) parts.add("key");
  if (!customer.error && customer.is_known) parts.add("customer");
  if (parts.size === 0 && key.similar?.length > 0) parts.add("key");
  if (parts.size === 0 && customer.policies?.length > 0) parts.add("customer");
  if (parts.size === 0 && !key.error) parts.add("key");
  render();
}

function render() {
  const shown = (part) => (search?.parts.has(part) && !search[part].error ? search[part] : undefined);
  const key = shown("key"), customer = shown("customer");
  const subject = server.hasPolicies ? "customer or key" : "key";
  show($("find-title"), `Find a ${subject}`);
  $("id").placeholder = server.hasPolicies ? "Customer ID or key" : "Key";
  show($("id-label"), $("id").placeholder);
  document.title = key || customer ? `${key?.name ?? customer.id} – cellserver` : "cellserver";
  showKey(search, key);
  show($("other-keys"), search?.key?.state && otherKeys(search.key, openName));
  showCustomer(search, customer);
  show($("find-note"), notes(key, customer));
  show($("as-customer"), !customer && search?.customer?.policies?.length > 0 && !key?.of_policies && [
    "No policy has anything stored for this name. Plans and blocks reach only calls through policies, and no key. ",
    button("Show it as a customer", () => {
      search.parts.add("customer");
      render();
      $("customer-name").focus();
    }, { class: "link" })]);
}

// notes says what could not be searched, and tells a screen reader the result. It gets the parts on show.
function notes(key, customer) {
  if (!search && accessError) return problem(accessError);
  if (!search) return `Enter ${server.hasPolicies ? "a customer's ID, or " : ""}a key as your application sends it to CL.THROTTLE.`;
  if (!search.key) return "Looking…";
  const keyError = search.key.error, customerError = server.hasPolicies && search.customer.error;
  if (keyError && (!server.hasPolicies || keyError.message === customerError?.message)) return problem(keyError);
  const gap = (what, error) => error && el("p", { class: !(error.isDenied && (key || customer)) && "bad" }, `${what} were not searched. ${error.message}`);
  return [
    gap("Customers", customerError),
    gap("Keys", keyError),
    search.key.skipped && el("p", {}, `Database ${search.key.skipped.join(", ")} could not be searched. That needs the permission +select.`),
    key && key.state.kind !== "none" && customer
      && el("p", {}, "This name is both a key and a customer. They are counted apart, and each button changes only one of them."),
    key && el("span", { class: "unseen" }, `${key.name}: ${keyVerdict(key).title}. `),
    customer && el("span", { class: "unseen" }, `${customer.id}: ${customer.verdict.title}`),
  ];
}

// repeatSearch searches for what is in the field, as for another user.
export function repeatSearch() {
  const id = $("id").value, address = addressed();
  if (id) find(id, address?.id === id ? address : undefined);
}

onSubmit($("find"), () => find($("id").value));
$("id").addEventListener("input", () => search && forgetSearch());
addEventListener("popstate", followAddress);
document.addEventListener("policieschange", () => {
  render();
  if (!accessError?.isDenied) prepareSearch();
});
