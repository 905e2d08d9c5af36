// Package ping is cellserver ping, the health check of one server.
//
// Unlike the other commands, it takes the server's own arguments and no URL, so a unit file or an
// image can run it without knowing the address.
package ping
