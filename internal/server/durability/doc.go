// Package durability warns when a crash would lose plans or budgets: when a master has assignments or
// calendar limits, and no AOF. A replica is no protection, since nothing says that it would take over. The
// package also has the warnings about settings that put data or decisions at risk.
//
// A [Watch] asks the server for its [State] now and then. The server answers from figures that it
// keeps anyway, so a check reads no key and stops no loop.
package durability
