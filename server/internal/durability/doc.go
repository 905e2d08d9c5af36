// Package durability warns when a crash would lose plans or budgets: when a master has assignments or
// calendar limits, and neither an AOF nor a replica. It also has the warnings about settings that put
// data or decisions at risk.
//
// A [Watch] asks the server for its [State] now and then. The server answers from figures that it
// keeps anyway, so a check reads no key and stops no loop.
package durability
