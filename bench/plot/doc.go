// Command plot draws the two plots of the manual.
//
//	go run ./bench/plot -out docs/algorithms.svg
//	go run ./bench/plot -latency docs/latency.csv -out docs/latency.svg
//
// The second shows the points that bench/compare latency -points has written. The captions and the
// names of the curves are in that file too.
//
// The first shows what each algorithm admits from the same bursty traffic, for docs/reference/algorithms.md.
// The decisions are those of package engine, on a simulated clock. The traffic is seeded, so the
// picture changes only if an algorithm does, and a test says so. The tests also search for the
// worst bursts that the page states.
package main
