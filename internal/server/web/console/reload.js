// The warning that the server has not applied its policy file. The metrics say that, and INFO health what the file would remove.
import { ask } from "./api.js";
import { $, el, show } from "./dom.js";
import { server } from "./server.js";

const invalidFilePage = "docs/reference/policies.md#changing-the-file";

let isDenied = false; // each further try would be an entry in ACL LOG

// askForProblem returns nothing for an invalid file, of which only the log has the details.
async function askForProblem() {
  try {
    const { reply } = await ask(["INFO", "health"], { Quoted: false });
    const problems = [...reply.matchAll(/^problem\d+:(.*)$/gm)].map(([, encoded]) => JSON.parse(encoded));
    return problems.find(({ kind, page }) => kind === "policy_file" && page !== invalidFilePage);
  } catch (error) {
    isDenied = error.isDenied;
  }
}

export async function refreshReload() {
  const problem = server.reloadFailed && !isDenied && await askForProblem();
  show($("reload"), server.reloadFailed && el("div", { class: "banner warn" },
    el("b", {}, "The policy file has not been applied"),
    el("p", {}, problem ? `This server ${problem.text} ${problem.remedy}` : "The policies from before still apply. The server's log says why.")));
}

document.addEventListener("userchange", () => (isDenied = false));
