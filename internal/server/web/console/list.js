// Lists of customers, such as those who are blocked, over all masters.
import { post } from "./api.js";
import { downloadList, rowsOf } from "./csv.js";
import { $, button, el, hashedName, name, onSubmit, show } from "./dom.js";
import { exact, plural } from "./format.js";
import { openName } from "./search.js";
import { problem } from "./signin.js";

const pageSize = 20;

// list is { filter, db, entries, gaps, page, rows }. An entry is { id, isHashed }, gaps say why entries may be
// missing, and rows has the usage of the page on show, by ID.
let list;
let job; // the search or download that is running: { kind, text, share, isStopped }
let note; // what came of the last one

export function forgetList() {
  if (job) job.isStopped = true;
  list = job = note = undefined;
  $("list-plan-field").hidden = $("list-kind").value !== "PLAN";
  $("list-percent-field").hidden = $("list-percent").disabled = $("list-kind").value !== "USED";
  render();
}

// run does some work, unless some is running. The work returns a function that shows its result, which
// is not called if the list has been forgotten meanwhile.
async function run(kind, work) {
  if (job) return;
  const mine = (job = { kind, isStopped: false });
  mine.report = (text, share) => {
    Object.assign(mine, { text, share });
    render();
  };
  note = undefined;
  const finish = await work(mine).catch((error) => () => (note = problem(error)));
  if (job !== mine) return;
  job = undefined;
  finish();
  render();
}

async function search(task) {
  const kind = $("list-kind").value, db = Number($("db").value);
  const filter = { PLAN: [kind, $("list-plan").value], USED: [kind, String($("list-percent").valueAsNumber)], "": [] }[kind] ?? [kind];
  const ids = new Set(), hashes = new Set(), gaps = [];
  list = undefined;
  task.report("Searching…");
  const before = await post("masters", {});
  for (const [i, { id, address }] of before.nodes.entries()) {
    try {
      for (let cursor = ""; cursor !== "0" && !task.isStopped;) {
        task.report(`Searching${address ? ` node ${i + 1} of ${before.nodes.length}` : ""}: ${exact(ids.size + hashes.size)} found so far.`);
        const step = await post("scan", { DB: db, Node: id, Cursor: cursor, Filter: filter }, "CL.SCAN");
        for (const found of step.ids) ids.add(found);
        for (const found of step.hashed) hashes.add(found);
        cursor = step.cursor;
      }
    } catch (error) {
      gaps.push({ address, error });
    }
  }
  const isOneFault = gaps.length === before.nodes.length && gaps.every(({ error }) => error.message === gaps[0].error.message);
  if (gaps.length > 0 && isOneFault && ids.size + hashes.size === 0) throw gaps[0].error;
  const reasons = gaps.map(({ address, error }) => `${address ? `The node ${address}` : "The server"} could not be searched. ${error.message}`);
  if (task.isStopped) reasons.push("The search was stopped.");
  const after = await post("masters", {}).catch(() => ({}));
  if (before.nodes[0]?.id && (before.moving || after.moving || after.epoch !== before.epoch)) {
    reasons.push("Customers may have moved between nodes during the search. List them again when that is over.");
  }
  const entries = [...[...ids].sort().map((id) => ({ id })), ...[...hashes].sort().map((id) => ({ id, isHashed: true }))];
  if (kind === "USED" && !(await sortByNearness(entries, db, task))) reasons.push("Customers whose usage could not be read come last.");
  return () => {
    list = { filter, db, entries, gaps: reasons, rows: new Map() };
    turnTo(0);
  };
}

// share tells how much of a limit is used. Any usage is over a limit of 0.
const share = ({ used, limit }) => (limit < 0 ? 0 : limit === 0 ? Number.MAX_VALUE : used / limit);

// fullest returns the limit with the highest share among those in use, if any.
const fullest = (limits, onlyQuotas) => limits.filter(({ used, quota }) => used > 0 && (quota || !onlyQuotas)).sort((a, b) => share(b) - share(a))[0];

// sortByNearness puts first those who have used most of a quota, and returns whether it could read all usage.
async function sortByNearness(entries, db, task) {
  const shares = new Map();
  let isComplete = true;
  try {
    for await (const [entry, { limits = [], problem: failure }] of rowsOf(entries, db)) {
      const most = fullest(limits, true);
      shares.set(entry, most ? share(most) : 0);
      isComplete &&= !failure && !task.isStopped;
      if (task.isStopped) break;
      if (shares.size % 400 === 1) task.report(`Sorting: ${exact(shares.size)} of ${exact(entries.length)}.`, shares.size / entries.length);
    }
  } catch {
    isComplete = false; // each row shows the error
  }
  entries.sort((a, b) => (shares.get(b) ?? 0) - (shares.get(a) ?? 0));
  return isComplete;
}

const entriesOnShow = () => list.entries.slice(list.page * pageSize, (list.page + 1) * pageSize);

async function turnTo(page) {
  if (page < 0 || page * pageSize >= Math.max(1, list.entries.length)) return;
  const shown = list, rows = new Map();
  list.page = page;
  render();
  const entries = entriesOnShow();
  try {
    for await (const [{ id }, row] of rowsOf(entries, list.db)) rows.set(id, row);
  } catch (error) {
    for (const { id } of entries) rows.set(id, { problem: error.message });
  }
  if (list !== shown || list.page !== page) return;
  list.rows = rows;
  render();
}

function render() {
  if (!job && document.activeElement === $("list-stop")) $("list-button").focus(); // or the focus would go with the button
  $("list-job").hidden = !job;
  if (job?.share === undefined) $("list-progress").removeAttribute("value");
  else $("list-progress").value = job.share;
  const total = list?.entries.length, isIncomplete = list?.gaps.length > 0;
  const found = total === 0 ? !isIncomplete && "Nobody was found." : `${isIncomplete ? "At least " : ""}${plural(total ?? 0, "customer")}.`;
  show($("list-note"),
    isIncomplete && el("div", { class: "banner warn" }, el("b", {}, "This list is incomplete"), list.gaps.map((gap) => el("p", {}, gap))),
    job ? el("p", {}, job.text) : note ?? (list && el("p", {}, found)));
  $("list").hidden = !total;
  show($("list-rows"), total > 0 && entriesOnShow().map(tableRow));
  if (!total) return;
  const first = list.page * pageSize;
  show($("list-place"), `${exact(first + 1)}–${exact(Math.min(total, first + pageSize))} of ${exact(total)}`);
  $("list-pager").hidden = total <= pageSize;
  // A disabled button would lose the focus.
  $("list-previous").ariaDisabled = first === 0;
  $("list-next").ariaDisabled = first + pageSize >= total;
}

function tableRow({ id, isHashed }) {
  const { plan, states = [], limits = [], problem: failure } = list.rows.get(id) ?? {};
  const tones = { blocked: "bad", banned: "bad", "top-up suspended": "warn" };
  const most = fullest(limits, list.filter[0] === "USED");
  const amount = most && (most.limit < 0 ? exact(most.used) : `${exact(most.used)} of ${exact(most.limit)}`);
  return el("tr", {},
    el("td", {}, isHashed ? hashedName(id) : button(name(id), () => openName(id, { kind: "customer" }), { class: "link" }),
      plan && [" ", el("span", { class: "tag" }, `Plan ${plan}`)],
      states.map((state) => [" ", el("span", { class: `tag ${tones[state] ?? ""}` }, state[0].toUpperCase() + state.slice(1))])),
    el("td", { class: "use" }, failure ? el("span", { class: "bad" }, failure) : most ? [amount, el("small", {}, most.limit > 0 && `${exact(Math.floor((100 * most.used) / most.limit))}% of `, most.name)] : limits.length > 0 && "None"));
}

async function download(task) {
  const { entries } = list;
  const missing = await downloadList(list, (done) => {
    task.report(`Getting the usage: ${exact(done)} of ${exact(entries.length)}.`, done / entries.length);
    return !task.isStopped;
  });
  return () => {
    if (task.isStopped) note = el("p", {}, "The download was stopped.");
    else if (missing > 0) note = el("p", { class: "bad" }, `The file is incomplete: it lacks the usage of ${plural(missing, "customer")}. Its column “note” says why.`);
    else note = el("p", {}, `Downloaded ${plural(entries.length, "customer")}.`);
  };
}

onSubmit($("list-form"), () => {
  if (job?.kind === "download") forgetList();
  run("search", search);
});
$("list-form").addEventListener("input", forgetList);
$("list-stop").addEventListener("click", () => job && (job.isStopped = true));
$("list-previous").addEventListener("click", () => turnTo(list.page - 1));
$("list-next").addEventListener("click", () => turnTo(list.page + 1));
$("list-download").addEventListener("click", () => run("download", download));
document.addEventListener("customerchange", () => list && turnTo(list.page));
forgetList();
