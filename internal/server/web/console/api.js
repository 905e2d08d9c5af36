// Requests to the server, and its errors in plain words.

let user = null; // { User, Password }; kept in this page only
let isGuarded = false; // the server's state needs a sign-in
let denied; // { user, error }: who was last refused it

export const currentUser = () => user?.User;

export function setUser(credentials) {
  user = credentials;
  document.dispatchEvent(new Event("userchange"));
}

// How an error ends if the server, or another node, has not answered the console in time.
const timeout = /(read|write|dial) .*i\/o timeout$/;

// MISCONF has one code for a change that was refused and one that was made but not saved.
// So only these words of the server can tell them apart.
const inEffect = "The change is in effect";

// A Refusal is an error that the server has answered. `code` is its first word, such as NOPERM.
// The console's own errors come with `ownCode`, and need no explanation.
class Refusal extends Error {
  constructor(text, command, ownCode) {
    const code = ownCode || text.split(" ")[0];
    super(ownCode ? sentence(text) : explain(code, text, command));
    this.code = code;
    this.isDenied = ["NOAUTH", "NOPERM", "WRONGPASS", "DENIED"].includes(code); // asking again will not help
    this.isInEffect = code === "MISCONF" && text.includes(inEffect);
  }
}

// mayHaveRun reports whether a change may have been made in spite of its error. Only the server's refusal says that it
// has not. The answer can be lost anywhere: before the browser, at a proxy, or between two nodes.
export const mayHaveRun = (error) => !(error instanceof Refusal) || error.isUnanswered || error.isInEffect;

function explain(code, text, command) {
  const who = user ? `The user ${user.User}` : "The default user";
  switch (code) {
    case "NOAUTH":
      return "This server needs a password.";
    case "WRONGPASS":
      return "The user name or the password is wrong.";
    case "NOPERM":
      if (text.includes("keys")) return `${who} has no access to this name.`;
      return `${who} is not allowed to do this. It needs the permission +${/'(.*)'/.exec(text)?.[1] ?? command.toLowerCase()}.`;
    case "DENIED":
      return "The server is in protected mode: its default user has no password, so it accepts only clients on its own machine.";
    case "READONLY":
      return "This server is a replica. Make the change in the console of its master.";
    case "LOADING":
      return "The server is still loading its data. Try again in a moment.";
    case "BUSY":
      return "A script keeps the server busy. Try again when it has ended.";
    case "MISCONF": {
      const cause = /AOF file: ([^.]*)/.exec(text)?.[1] ?? "A snapshot has failed";
      const state = text.includes(inEffect) ? "A restart may lose the change. Check it" : "Nothing has changed. Do it again";
      return `The server cannot write to its disk: ${cause}. ${state} when the disk works.`;
    }
    case "MOVED":
    case "ASK":
    case "TRYAGAIN":
      return "This is being moved to another node. Try again in a moment.";
    default:
      return sentence(text.replace(/^(ERR|CLUSTERDOWN|Cell error: Store error:) /, "").replace(timeout, "the server has not answered in time"));
  }
}

const sentence = (text) => text[0].toUpperCase() + text.slice(1) + (text.endsWith(".") ? "" : ".");

function noAnswer() {
  throw new Error("The server does not answer.");
}

async function send(path, options) {
  const response = await fetch(path, { signal: AbortSignal.timeout(20000), ...options }).catch(noAnswer);
  // What a proxy says of an error is a page of HTML.
  if (!response.ok && response.headers.get("Content-Type")?.includes("html")) throw new Error(`The proxy answers with status ${response.status}.`);
  return response;
}

// get fetches the text of a path. That may need a sign-in, so it sends the password if it is asked for one.
export async function get(path) {
  const asked = user;
  if (denied && denied.user === asked) throw denied.error; // each further try would be an entry in ACL LOG
  const signIn = isGuarded && asked && { "Cellserver-Sign-In": new URLSearchParams(asked).toString() };
  const response = await send(path, { headers: { ...signIn } });
  const text = await response.text().catch(noAnswer);
  if (response.ok || path === "readyz") return text;
  if (response.status !== 403) throw new Error(text);
  isGuarded = true;
  if (asked && !signIn) return get(path);
  const error = new Refusal(text.trim(), "", response.headers.get("Cellserver-Code"));
  if (error.isDenied) denied = { user: asked, error };
  throw error;
}

// post sends a request as the user who has signed in.
export async function post(path, request, command) {
  const body = JSON.stringify({ ...user, ...request });
  const response = await send(path, { method: "POST", headers: { "Content-Type": "application/json" }, body });
  if (!response.ok) throw new Error(await response.text());
  const answer = await response.json().catch(noAnswer);
  if (answer.error) throw Object.assign(new Refusal(answer.error, command, answer.code), { isUnanswered: answer.unanswered });
  return answer;
}

// ask runs a command as the user who has signed in, at the node that has its key. Names that are not
// plain text are in quotes, both ways. `more` has further fields of the request, such as DB.
export const ask = (words, more = {}) => post("command", { Words: words, Quoted: true, Follow: true, ...more }, words[0]);

// fields turns a reply that alternates names and values into an object.
export const fields = (reply) => Object.fromEntries(reply.flatMap((name, i) => (i % 2 ? [] : [[name, reply[i + 1]]])));
