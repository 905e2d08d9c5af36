// Signing in and out.
import { ask, currentUser, setUser } from "./api.js";
import { openDialog } from "./dialog.js";
import { $, button, el, show } from "./dom.js";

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
        if (error.code !== "NOPERM") throw error; // NOPERM comes only after the password was accepted
      });
      setUser(credentials);
      return `Signed in as ${credentials.User}.`;
    },
  });
}

// problem shows an error, with a way to sign in if that may help.
export function problem(error) {
  const helps = ["NOAUTH", "WRONGPASS"].includes(error.code);
  return el("p", { class: !helps && "bad" }, error.message, helps && [" ", button("Sign in", signIn, { class: "link" })]);
}

$("account").addEventListener("click", () => (currentUser() ? setUser(null) : signIn()));
document.addEventListener("userchange", () => show($("account"), currentUser() ? `Sign out ${currentUser()}` : "Sign in"));
