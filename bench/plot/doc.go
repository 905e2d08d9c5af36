// Command plot draws what each algorithm admits from the same bursty traffic, for docs/ALGORITHMS.md.
//
//	go run ./bench/plot -out docs/algorithms.svg
//
// The decisions are those of package engine, on a simulated clock. The traffic is seeded, so the
// picture changes only if an algorithm does, and a test says so. The tests also search for the
// worst bursts that the page states.
//
// # Files
//
//	algorithms.go   the algorithms, and what they admit
//	traffic.go      the calls
//	draw.go         the picture
//	main.go         the command
package main
