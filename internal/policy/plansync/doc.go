// Package plansync is cellserver sync: it makes the lasting plans and billing days on a server match
// a CSV file of customers.
//
// It checks the whole file, reads every customer's assignments and says what the differences cost, before
// it changes any. It then sends only those, so a repeated run writes nothing, and one that broke off can
// be repeated. Temporary assignments, customers whom the file does not name, and what it has no column
// for all stay.
//
// The file is read as spreadsheets and databases export it. A cell whose meaning is in doubt is a fault,
// and the choice of columns is always printed.
//
// # Memory
//
// The file is read once, as a stream, and only the cells in use are kept. A sync may run in a server's
// container, where the kernel would kill both, so it compares its needs with the control group's
// headroom. It refuses a file whose estimate does not fit, and before the first change it checks that a
// server in the group has room for the new assignments. It also reads the headroom once in each batch,
// and stops when the reserve is in use. Only that check can fail after a change, when other processes
// have grown meanwhile.
//
// # Costs
//
// A downgrade is a lower rate, a lower burst, fewer places, a limit that begins to refuse, or the loss
// of a billing day. To compare periods, a month is 30 days and a year is 12 such months. A downgrade counts
// even if a temporary plan or override puts it off. Plans that calls name are not considered.
//
// # The column "plan in force"
//
// Older downloads of the console show a caller's temporary plan in this column. If a cell names the
// temporary plan that the caller has now, the lasting plan stays. Any other plan becomes the lasting
// plan, with a warning, because it may be a trial that has ended since the download.
//
// # Nodes that cannot save
//
// To learn whether a node can save, the sync needs the node's answer to a write. If it has no change
// for that node, it sends one caller's assignment again, unchanged. That command writes nothing and
// logs nothing.
package plansync
