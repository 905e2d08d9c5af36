// The warning that other nodes have another policy file. The metrics say how many, and CL.POLICY LIST which.
import { ask, fields } from "./api.js";
import { $, el, show } from "./dom.js";
import { plural } from "./format.js";
import { server } from "./server.js";

let isDenied = false; // each further try would be an entry in ACL LOG

export async function refreshDifferences() {
  let addresses = [];
  if (server.differingNodes > 0 && !isDenied) {
    try {
      addresses = fields((await ask(["CL.POLICY", "LIST"])).reply).differs;
    } catch (error) {
      isDenied = error.isDenied;
    }
  }
  show($("differences"), server.differingNodes > 0 && el("div", { class: "banner bad" },
    el("b", {}, "The nodes have different policy files"),
    el("p", {}, `This server's file differs from that of ${addresses.join(", ") || plural(server.differingNodes, "other node")}. `,
      "A customer can get other limits there, also after a failover. Give every node the same file.")));
}

document.addEventListener("userchange", () => (isDenied = false));
