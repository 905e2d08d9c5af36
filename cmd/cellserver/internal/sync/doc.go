// Package sync is the command line of cellserver sync.
//
// It opens the file and the connection. Package plansync does the work.
package sync
