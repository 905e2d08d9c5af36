// The console's entry: it connects the parts of the page and keeps them up to date.
import { setAddress } from "./address.js";
import { refreshDifferences } from "./differences.js";
import { $ } from "./dom.js";
import { forgetList } from "./list.js";
import "./presses.js";
import { forgetRanking, refreshRanking } from "./ranking.js";
import { refreshReload } from "./reload.js";
import { followAddress, forgetSearch, prepareSearch, refreshSearch, repeatSearch } from "./search.js";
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
  forgetList();
  forgetRanking();
  forgetSearch();
  prepareSearch();
  refreshRanking();
}

document.addEventListener("databasechange", forgetList);
$("db").addEventListener("change", () => {
  setAddress();
  startOver();
});
document.addEventListener("userchange", () => {
  startOver();
  refreshServer();
  refreshTraffic();
  repeatSearch();
});

followAddress();
repeat(() => refreshServer().then(refreshDifferences).then(refreshReload), 2000);
repeat(refreshTraffic, 2000);
repeat(refreshRanking, 4000);
repeat(refreshSearch, 4000);
