// Inspecting and resetting one key, whose limit only its callers know.
import { ask, fields } from "./api.js";
import { openDialog } from "./dialog.js";
import { $, el, name, onSubmit, show, showFacts } from "./dom.js";
import { exact } from "./format.js";

let changes = 0;

// forgetKey clears what the page says about a key. The function that it returns tells whether that is
// still the latest change: a late answer must not appear beside another key or limit.
export function forgetKey() {
  const mine = ++changes;
  show($("key-note"));
  showFacts($("standing"), []);
  return () => mine === changes;
}

export function inspectKey(key) {
  $("key").value = key;
  $(key ? "limit" : "key").focus();
  if (key) inspect();
}

// roughly makes a time of CL.INSPECT, such as 9m37.44s, easier to read.
const roughly = (time) => time?.replace(/\.\d+/, "").replace(/([hm])(?=\d)/g, "$1 ") ?? "–";

async function inspect() {
  const isLatest = forgetKey();
  if (!$("limit").value.trim()) {
    show($("key-note"), "To inspect the key, enter the limit that its callers use.");
    return;
  }
  try {
    const answer = await ask(["CL.INSPECT", $("key").value], { DB: Number($("db").value), Limit: $("limit").value });
    if (!isLatest()) return;
    const { remaining, limit, owed, next_token_in, full_in } = fields(answer.reply);
    show($("key-note"), el("b", {}, remaining > 0 ? "The next call passes." : "The next call is refused."),
      ` This assumes the limit that you entered: ${answer.limit}.`);
    showFacts($("standing"), [
      ["Used", `${exact(limit - remaining + owed)} of ${exact(limit)}`],
      ["One more is free in", roughly(next_token_in)],
      ["All are free in", roughly(full_in)],
    ]);
  } catch (error) {
    if (isLatest()) show($("key-note"), el("span", { class: "bad" }, error.message));
  }
}

function reset() {
  if (!$("key").reportValidity()) return;
  const key = $("key").value, db = Number($("db").value);
  openDialog({
    title: ["Reset the key ", name(key), "?"],
    body: el("p", {}, "This deletes the key, whatever it holds, so its limit starts with nothing used. It cannot be undone."),
    verb: "Reset key",
    isDestructive: true,
    async act() {
      const { reply: deleted } = await ask(["DEL", key], { DB: db });
      forgetKey();
      return deleted ? ["The key ", name(key), " is reset."] : ["There is no key ", name(key), ", so there was nothing to reset."];
    },
  });
}

onSubmit($("inspect"), inspect);
$("inspect").addEventListener("input", forgetKey);
$("reset").addEventListener("click", reset);
// The key's field is a text area only so that a long name wraps.
$("key").addEventListener("keydown", (event) => {
  if (event.key !== "Enter" || event.isComposing) return;
  event.preventDefault();
  $("inspect").requestSubmit();
});
