// Signing in and out.
import { ask, currentUser, setUser } from "./api.js";
import { openDialog } from "./dialog.js";
import { $, button, el, show } from "./dom.js";

// These errors come only after the password was accepted.
const afterAuth = ["NOPERM", "LOADING", "BUSY", "MASTERDOWN"];

const signInHelps = (error) => ["NOAUTH", "WRONGPASS"].includes(error.code);

function signIn() {
  openDialog({
    title: "Sign in",
    body: [
      el("label", {}, "User", el("input", { id: "user", name: "User", placeholder: "default", autocomplete: "username", autocapitalize: "none" })),
      el("label", {}, "Password",
        el("input", { id: "password", name: "Password", type: "password", required: "", autocomplete: "current-password" })),
      el("p", { class: "note" }, "Use a user of this server. The password is forgotten when you leave the page."),
    ],
    verb: "Sign in",
    async act({ User, Password }) {
      const credentials = { User: User || "default", Password };
      await ask(["CL.POLICY", "LIST"], credentials).catch((error) => {
        if (!afterAuth.includes(error.code)) throw error;
      });
      setUser(credentials);
      return `Signed in as ${credentials.User}.`;
    },
  });
}

// problem shows an error, with a way to sign in if that may help.
export function problem(error) {
  const helps = signInHelps(error);
  return el("p", { class: !helps && "bad" }, error.message, helps && [" ", button("Sign in", signIn, { class: "link" })]);
}

// openPage shows the page, since the server has admitted the user.
export function openPage() {
  if (!document.body.matches(".connecting, .signed-out")) return;
  document.body.classList.remove("connecting", "signed-out");
  $("id").focus({ preventScroll: true });
}

// closePage leaves only the sign-in, and the error that says why.
export function closePage(error) {
  show($("gate-note"), problem(error));
  if (document.body.matches(".signed-out")) return;
  document.body.classList.remove("connecting");
  document.body.classList.add("signed-out");
  document.title = "cellserver";
  if ($("password")?.checkVisibility()) return; // the user is signing in already
  document.querySelector("dialog")?.close(); // it shows a customer or a key
  if (signInHelps(error)) signIn();
}

$("account").addEventListener("click", () => (currentUser() ? setUser(null) : signIn()));
document.addEventListener("userchange", () => show($("account"), currentUser() ? `Sign out ${currentUser()}` : "Sign in"));
