// The usage of a list's customers, and the list as a file for a spreadsheet.
import { post } from "./api.js";
import { el } from "./dom.js";

const batchSize = 400; // IDs; so many fit a request, whatever bytes they have

// rowsOf yields [entry, row] for each entry. The server may answer only the first of those asked for.
export async function* rowsOf(entries, db) {
  const readable = entries.filter(({ isHashed }) => !isHashed);
  for (let done = 0; done < readable.length;) {
    const { rows } = await post("rows", { DB: db, IDs: readable.slice(done, done + batchSize).map(({ id }) => id) }, "CL.USAGE");
    for (const row of rows) yield [readable[done++], row];
  }
  for (const entry of entries) {
    if (entry.isHashed) yield [entry, { cells: { id: entry.id }, note: "the ID is stored as a hash, so its usage cannot be read" }];
  }
}

const line = (cells) => cells.map((cell = "") => (/[",;\r\n]/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell)).join(",");

// downloadList saves a file with a row for each customer, and returns how many of them lack their usage. It
// tells goesOn how far it is, and saves nothing once that returns false. The server has made sure that
// the names in a row stay text; all other text begins with a word of ours.
export async function downloadList({ filter, db, entries, gaps }, goesOn) {
  // The first three columns are those of cellserver sync, so plan is the lasting one, and never a trial.
  const head = ["id", "plan", "cycle", "temporary plan", "state", "note"], columns = new Map(), lines = [];
  let missing = 0;
  goesOn(0);
  for await (const [, { cells: own, states = [], limits = [], problem, note }] of rowsOf(entries, db)) {
    // The sync would take an empty cell as an order to remove the plan. This word makes it refuse the file.
    const [plan, cycle] = problem ? ["(unknown)", "(unknown)"] : [own.lasting_plan, own.cycle];
    // cellserver sync knows a failed row by the first words of its note. A semicolon in the error could begin another cell.
    const cells = [own.id, plan, cycle, own.temporary_plan, states.join(", "), problem ? "the usage is missing: " + problem.replaceAll(";", ",") : note];
    for (const { name, used, limit } of limits) {
      if (!columns.has(name)) columns.set(name, head.push("used: " + name, "limit: " + name) - 2);
      [cells[columns.get(name)], cells[columns.get(name) + 1]] = [used, limit < 0 ? "unlimited" : limit];
    }
    if (problem) missing++;
    if (lines.push([line(cells), cells.length]) % batchSize === 0 && !goesOn(lines.length)) return missing;
  }
  if (!goesOn(lines.length)) return missing;
  // Without the byte order mark, Excel does not read UTF-8. A plan can add columns after the first rows.
  const text = ["\ufeff", line(head), "\r\n", lines.map(([cells, width]) => cells + ",".repeat(head.length - width) + "\r\n").join("")];
  const words = ["customers", ...filter, new Date().toLocaleDateString("sv"), ...(gaps.length + missing > 0 ? ["incomplete"] : [])];
  const href = URL.createObjectURL(new Blob(text, { type: "text/csv" }));
  el("a", { href, download: words.join("-").toLowerCase() + ".csv" }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60000);
  return missing;
}
