// Package logqueue keeps a stalled reader of the log from stalling the program.
//
// Lines wait in a bounded queue, and a goroutine writes them in order. Those that do not fit are
// dropped, and a line in their place says how many they were. At the end of the program, [Writer.Finish]
// counts the lines that were never written.
package logqueue
