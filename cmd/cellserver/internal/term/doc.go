// Package term lays out paragraphs and tables for a terminal of 80 columns.
//
// It escapes whatever is not printable, so that neither a caller's name nor a server's reply can control
// the terminal. It uses no colour and never cuts a text, so the output can be pasted into a ticket.
package term
