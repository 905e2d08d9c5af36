// Package chromium drives a headless Chromium, for tests of pages that people see. It speaks the DevTools protocol over pipes: JSON, with a
// zero byte after each message. That needs no WebSocket and no further program, and Debian's package is enough.
//
// A test opens a page, which lives as long as the test does. What the page logs as an error is kept for the test to look at.
package chromium
