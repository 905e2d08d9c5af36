// Package scripthook gives the server the methods of a script.Runtime that only stored scripts need, such
// as caching a script without compiling it. They are reached through this package so that they do not become
// part of the public API, whose Load and Lookup still return only scripts that have compiled.
package scripthook
