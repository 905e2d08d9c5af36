// What the page shows of a key. A key does not store its limit, so nothing here says whether a call passes.
import { button, el, name } from "./dom.js";
import { exact, plural, wait } from "./format.js";
import { server } from "./server.js";

const code = (text) => el("code", {}, text);
const link = (text, onclick) => button(text, onclick, { class: "link" });

// kinds has the words for what a key can hold. `effect` is that of deleting it.
export const kinds = {
  none: { what: "Key" },
  timestamp: {
    what: "Key of a bucket or a fixed window",
    limitHelp: () => ["The three numbers after the key in CL.THROTTLE, such as ", code("15 30 60"), ", or a rule, such as ",
      code("100/1m burst 20"), ", ", code("5000/1h window"), " or ", code("10000/month"), "."],
  },
  sliding: { what: "Key of a sliding window", limitHelp: () => ["For example ", code("SLIDING 100 60"), " or ", code("100/1m sliding"), "."] },
  log: { what: "Key of a log of calls", limitHelp: () => ["For example ", code("LOG 5 900"), " or ", code("5/15m log"), "."] },
  permits: {
    what: "Key of permits",
    limitHelp: () => ["For example ", code("permits 5"), "."],
    effect: "This frees all permits. Their holders may still be working, so for a while more can run at once than the limit allows.",
  },
  string: {
    what: "Key of a string",
    effect: "If the key is a counter, it starts again from 0. If it holds other data of your application, that data is lost.",
  },
};

// keyVerdict returns { tone, title, lines } for what readKey returns.
export function keyVerdict({ state, unranked, of_policies }) {
  const { kind, db, refusals, held, number, needs, ends_in_ms: ms } = state;
  const unknown = server.master ? "only the master knows them" : unranked;
  const recent = refusals ? `It was refused about ${plural(refusals, "time")} in the last few minutes.`
    : unknown && `Recent refusals are not shown, because ${unknown}.`;
  const missing = needs && `To see its ${needs.map((need) => (need === "+pttl" ? "expiry" : "count")).join(" and ")}, you need ${needs.join(" ")}.`;
  const made = (tone, title, ...lines) => ({ tone, title, lines: lines.filter(Boolean) });
  if (kind === "none" && db === undefined) {
    return made("plain", "No key of this name was found",
      "A key exists only while some of its limit is used. Either all of it is free, or the name is another: prefixes, capitals and spaces count.", recent);
  }
  if (of_policies) return made("plain", "Policies keep this key for a customer", "To see or change what it holds, find the customer.");
  if (kind === "none") {
    return made("plain", "Nothing is counted for this key now", "All of its limit is free.",
      refusals && "Only a call that costs more than the whole limit is refused.", recent);
  }
  if (kind === "string") {
    return made("plain", number ? `It holds the number ${exact(BigInt(number))}` : "It holds a plain string",
      "If your application counts with it, as with INCR, only the application knows the limit. CL.THROTTLE keeps no count in it.",
      ms && (ms < 0 ? "It never expires." : `It expires in ${wait(ms)}.`), missing);
  }
  return made(refusals ? "warn" : "plain", refusals ? "Recent calls were refused" : "This key is in use", recent,
    held && `${plural(held, "permit is", "permits are")} held.`,
    ms > 0 && `Without further calls, all of its limit is free again in ${ms < 120000 ? "" : "about "}${wait(ms)}.`, missing);
}

export function keySummary(key, find, reset) {
  const { kind, db } = key.state, { tone, title, lines } = keyVerdict(key);
  const isDeletable = kind !== "none" && !key.of_policies, verb = kind === "string" ? "Delete" : "Reset";
  const obstacle = server.master ? "this server is a replica" : key.no_delete;
  return [
    el("div", { class: "heading" },
      el("div", {}, el("h3", { id: "key-name", tabindex: -1 }, name(key.name)),
        el("p", { id: "key-kind", class: "note" }, key.of_policies ? "Key" : kinds[kind].what, (db > 0 || (db === 0 && server.hasDatabases)) && `, in database ${db}`)),
      isDeletable && !obstacle && button(`${verb} key`, reset, { id: "reset" })),
    el("div", { id: "key-verdict", class: "banner " + tone }, el("b", {}, title), lines.map((line) => el("p", {}, line)),
      key.customer && el("p", {}, link(["Find ", name(key.customer)], () => find(key.customer, { kind: "customer", db }))),
      key.trimmed && el("p", {}, "This name begins or ends with a space. ", link(["Find ", name(key.trimmed)], () => find(key.trimmed)))),
    isDeletable && obstacle && el("p", { class: "note" }, `You cannot ${verb.toLowerCase()} the key here, because ${obstacle}.`),
  ];
}

// otherKeys links to the same name in other databases, and to refused keys that contain the name.
export function otherKeys(key, find) {
  const elsewhere = key.found.filter(({ db, kind }) => db !== key.state.db && kind !== "none");
  return [
    elsewhere.length > 0 && el("p", {}, "A separate key of this name is in ",
      elsewhere.map(({ db }, i) => [i > 0 && ", ", link(`database ${db}`, () => find(key.name, { kind: "key", db }))]), "."),
    key.similar.length > 0 && [el("h4", {}, "Recently refused keys that contain this name"),
      // By name, so that changing scores move no link from under the pointer.
      el("ul", {}, key.similar.toSorted((a, b) => a.name.localeCompare(b.name)).map(({ name: other, db = 0, score }) =>
        el("li", {}, link(name(other), () => find(other, { kind: "key", db })), " ",
          el("span", { class: "note" }, plural(score, "refusal"), db > 0 && `, in database ${db}`))))],
  ];
}
