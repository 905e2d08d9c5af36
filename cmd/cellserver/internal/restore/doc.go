// Package restore is the command line of cellserver restore.
//
// It opens the files and the connection. The module's package internal/restore does the work.
package restore
