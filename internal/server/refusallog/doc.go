// Package refusallog writes a line each minute for each caller that a limit has refused: log-refusals.
//
// Each shard counts in a table of its own, under the shard's lock, and allowed calls never get here. One
// goroutine takes the tables, and formats and writes their lines. While the log is slow, the next tables
// go on counting, so a line may cover more than a minute. A stop waits only a few seconds for a slow log,
// and then reports how many lines it drops.
//
// Up to [MaxLines] lines are exact. Beyond that, no count is too high, and all of them add up to the
// true total with the line for the others.
package refusallog
