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
// # Columns and dates
//
// Each role takes the first of its usualNames that the file has. But if a file has a column named id, and one
// named plan or cycle, no other names are used for those three roles.
//
// A Unix time, or a timestamp with an offset, renews at the same time in UTC all year. If it is midnight in the
// row's time zone, or as written, it is taken for a date. A zone after an @ in the same cell makes it follow that
// zone's daylight saving time. 28 February may stand for the days 28 to 31, so a caller who has a later billing day
// keeps it. A change from 15 to 15T18:30 would begin the month twice on the 15th or the 16th, so it is left to a
// later run, with a warning.
//
// # Failures
//
// An invalid file changes nothing. If the server refuses some callers, the others are still changed, and the sync
// then fails. It waits up to a minute for a cluster that is down.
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
