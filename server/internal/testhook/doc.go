// Package testhook lets tests outside package server do the few things to a server that no client
// can, such as stopping its time. It adds no name to the public API, and the product calls no hook.
//
// Add a hook only for what no command, route or file can do or show without a long wait.
package testhook
