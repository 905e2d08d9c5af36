// Requests to the server, and its errors in plain words.

let user = null; // { User, Password }; kept in this page only

export const currentUser = () => user?.User;

export function setUser(credentials) {
  user = credentials;
  document.dispatchEvent(new Event("userchange"));
}

// A Refusal is an error that the server has answered. `code` is its first word, such as NOPERM.
class Refusal extends Error {
  constructor(text, command) {
    const code = text.startsWith("a password is needed") ? "NOAUTH" : text.split(" ")[0];
    super(explain(code, text, command));
    this.code = code;
    this.isDenied = ["NOAUTH", "NOPERM", "WRONGPASS", "DENIED"].includes(code); // asking again will not help
  }
}

function explain(code, text, command) {
  const who = user ? `The user ${user.User}` : "The default user";
  switch (code) {
    case "NOAUTH":
      return text.startsWith(code) ? "This server needs a password." : sentence(text);
    case "WRONGPASS":
      return text.includes("node") ? sentence(text.slice(code.length + 1)) : "The user name or the password is wrong.";
    case "NOPERM":
      if (text.includes("keys")) return `${who} has no access to this name.`;
      return `${who} is not allowed to do this. It needs the permission +${/'(.*)'/.exec(text)?.[1] ?? command.toLowerCase()}.`;
    case "DENIED":
      return "The server is in protected mode: it has no password, so it accepts only clients on its own machine.";
    case "READONLY":
      return "This server is a replica. Make the change in the console of its master.";
    case "LOADING":
      return "The server is still loading its data. Try again in a moment.";
    case "MOVED":
    case "ASK":
    case "TRYAGAIN":
      return "This is being moved to another node. Try again in a moment.";
    default:
      return sentence(text.replace(/^(ERR|CLUSTERDOWN|Cell error: Store error:) /, ""));
  }
}

const sentence = (text) => text[0].toUpperCase() + text.slice(1) + (text.endsWith(".") ? "" : ".");

// get fetches a path, and throws unless it is there.
export async function get(path, options) {
  const response = await fetch(path, { signal: AbortSignal.timeout(20000), ...options }).catch(() => {
    throw new Error("The server does not answer.");
  });
  if (!response.ok) throw new Error(await response.text());
  return response;
}

// ask runs a command as the user who has signed in, at the node that has its key. Names that are not
// plain text are in quotes, both ways. `more` has further fields of the request, such as DB.
export async function ask(words, more = {}) {
  const body = JSON.stringify({ ...user, Words: words, Quoted: true, Follow: true, ...more });
  const response = await get("command", { method: "POST", headers: { "Content-Type": "application/json" }, body });
  const answer = await response.json();
  if (answer.error) throw new Refusal(answer.error, words[0]);
  return answer;
}

// fields turns a reply that alternates names and values into an object.
export const fields = (reply) => Object.fromEntries(reply.flatMap((name, i) => (i % 2 ? [] : [[name, reply[i + 1]]])));
