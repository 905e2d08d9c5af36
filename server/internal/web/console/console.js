// The console's entry: it connects the parts of the page and keeps them up to date.
import { forgetCustomer, loadPlans, refreshCustomer } from "./customer.js";
import { $ } from "./dom.js";
import { forgetKey } from "./key.js";
import { forgetRanking, refreshRanking } from "./ranking.js";
import { refreshServer } from "./server.js";
import { refreshTraffic } from "./traffic.js";

// repeat starts a refresh when the one before is over, and none while nobody sees the page.
async function repeat(refresh, pauseMs) {
  for (;;) {
    if (!document.hidden) await refresh();
    await new Promise((resolve) => setTimeout(resolve, document.hidden ? 250 : pauseMs));
  }
}

// What one user or database showed must not stay on the page for another.
function startOver() {
  forgetKey();
  forgetRanking();
  forgetCustomer();
  loadPlans();
  refreshRanking();
}

$("db").addEventListener("change", startOver);
document.addEventListener("userchange", () => {
  startOver();
  if ($("id").value) $("find").requestSubmit();
});

loadPlans();
repeat(refreshServer, 2000);
repeat(refreshTraffic, 2000);
repeat(refreshRanking, 4000);
repeat(refreshCustomer, 4000);
