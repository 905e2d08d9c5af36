// Package cmdinfo answers COMMAND and the HELP of all containers, and applies rename-command.
//
// All replies come from the table of package command, so a new row there needs no change here. A
// table is renamed once, before the server serves, and only read afterwards.
package cmdinfo
