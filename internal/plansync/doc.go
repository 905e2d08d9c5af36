// Package plansync is cellserver sync: it makes the lasting plans and billing days on a server match
// a CSV file of customers.
//
// It checks the whole file, reads every customer's assignments and says what the differences cost, before
// it changes any. It then sends only those, so a repeated run writes nothing, and one that broke off can
// be repeated. Temporary assignments, customers whom the file does not name, and what it has no column
// for all stay.
//
// The file is read as spreadsheets and databases export it. A cell whose meaning is in doubt is a fault,
// and the choice of columns is always printed. A file that a release has accepted keeps its meaning.
package plansync
