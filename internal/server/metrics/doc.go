// Package metrics answers /metrics for Prometheus. Each metric is one row in a table, with its name,
// its help and the function that picks its value.
//
// A scrape reads the figures that INFO has, once, and stops no loop. Nothing is counted for
// Prometheus's sake alone, and no metric decides anything.
package metrics
