// Package keyrule has the arithmetic of one stored key: how many tokens it holds, how long they
// count, and the arguments by which the store knows it. The library, cellgate explain and the
// console all write a limit into a command through it.
//
// A Rule is a plain value that reads no clock. Its maker has validated it.
package keyrule
