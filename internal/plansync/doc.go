// Package plansync is cellserver sync: it makes the lasting plans and billing days on a server match
// a CSV file of customers.
//
// It checks the whole file, and reads every customer's assignments, before it changes any. It then
// sends only the differences, so a repeated run writes nothing, and one that broke off can be repeated.
// Temporary assignments, customers whom the file does not name, and what it has no column for all stay.
//
// The file is read as spreadsheets save it. Where its meaning is in doubt, nothing is guessed.
package plansync
