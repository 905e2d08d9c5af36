// Reading and resetting a key, whose limit only its callers know.
import { ask, mayHaveRun, post } from "./api.js";
import { openDialog, Outdated } from "./dialog.js";
import { $, el, name, onSubmit, show, showFacts } from "./dom.js";
import { doubt } from "./doubt.js";
import { exact, verdictLine } from "./format.js";
import { keySummary, keyVerdict, kinds } from "./key-view.js";
import { server } from "./server.js";

let search, key; // what is on show

// readKey returns the answer of /key, with the `state` in the database to show. If a limit has been entered for
// this search, or the ranking has one, `check` has how the key stands under it.
export async function readKey({ id, db: preferred, keyDB, limit }) {
  const answer = { found: [], similar: [], ...(await post("key", { Name: id, DB: keyDB ?? preferred }, "CL.INSPECT")) };
  const { found } = answer, db = keyDB ?? (found.find(({ kind }) => kind !== "none") ?? found[0])?.db;
  answer.state = found.find((state) => state.db === db) ?? { kind: "none", db };
  const judge = () => post("standing", { Name: id, DB: db, State: answer.state, Limit: limit }, "CL.INSPECT").then((standing) => ({ limit, standing }));
  if (limit) answer.check = await judge().catch((error) => ({ limit, error }));
  else if (answer.state.refused_by && !answer.of_policies) answer.check = await judge().catch(() => undefined); // the form then asks for the limit
  return answer;
}

// showKey shows a key that a search has read, or none.
export function showKey(ofSearch, answer) {
  [search, key] = [ofSearch, answer];
  // The form stays when the key expires, since a busy key comes and goes while someone types.
  if (key && key.state.kind !== "none") search.limitHelp = !key.of_policies && kinds[key.state.kind].limitHelp;
  else if (key?.check?.standing) search.limitHelp ??= kinds.timestamp.limitHelp;
  $("key").hidden = !key;
  $("key-limit").hidden = !search?.limitHelp;
  show($("limit-help"), search?.limitHelp && search.limitHelp());
  show($("key-summary"), key && keySummary(key, search.find, () => reset(ofSearch, answer)));
  showCheck();
}

// roughly makes a time of CL.INSPECT, such as 9m37.44s, easier to read.
const roughly = (time) => time?.replace(/\.\d+/, "").replace(/([hm])(?=\d)/g, "$1 ") ?? "–";

function showCheck() {
  // A late answer must not appear beside another limit.
  const { standing, error } = key?.check && key.check.limit === search.limit ? key.check : {};
  const isRanked = standing && search.limit === undefined;
  show($("limit-label"), isRanked ? "If your application now sends another limit, enter it."
    : "A key does not store its limit, so enter the limit that your application sends.");
  show($("key-note"),
    error && el("p", { class: "bad" }, error.code === "WRONGTYPE" ? "This limit is of another algorithm than the key." : error.message),
    standing && el("div", { class: "banner " + standing.verdict.tone }, el("b", {}, standing.verdict.title),
      standing.verdict.lines.map((line) => el("p", {}, verdictLine(line))),
      el("p", {}, `This assumes a cost of 1 and the limit that ${isRanked ? "last refused this key" : "you entered"}: ${standing.rule}.`)));
  showFacts($("standing"), !standing ? [] : [
    ["Used", `${exact(standing.used)} of ${exact(standing.limit)}`],
    ["One more is free in", roughly(standing.inspected.next_token_in)],
    ["All are free in", roughly(standing.inspected.full_in)],
  ]);
}

function reset({ refresh }, { name: keyName, state: { kind, db } }) {
  const [verb, done] = kind === "string" ? ["Delete", "deleted"] : ["Reset", "reset"];
  const subject = [name(keyName), (db > 0 || server.hasDatabases) && ` in database ${db}`];
  const content = {
    title: [`${verb} the key `, subject, "?"],
    body: el("p", {}, kinds[kind].effect ?? "This deletes the key, so its limit starts with nothing used.", " It cannot be undone."),
    verb: `${verb} key`,
    isDestructive: true,
    async act() {
      const { reply: deleted } = await ask(["DEL", keyName], { DB: db }).catch(async (error) => {
        if (!mayHaveRun(error)) throw error;
        refresh();
        const present = await readKey({ id: keyName, keyDB: db }).then((now) => [keyVerdict(now).title], (failure) => failure);
        throw new Outdated(content, doubt(error, present));
      });
      await refresh();
      return ["The key ", subject, deleted ? ` is ${done}.` : " was gone already."];
    },
  };
  openDialog(content);
}

onSubmit($("inspect"), () => {
  search.limit = $("limit").value;
  search.refresh();
});
// While someone types, the limit is null, which no answer has.
$("limit").addEventListener("input", () => {
  if (search) search.limit = $("limit").value ? null : undefined;
  showCheck();
});
