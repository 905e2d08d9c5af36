// Package top is cellserver top.
//
// Each master ranks its own refusals, so the command merges the rankings of all masters. If one does not
// answer, it prints the others' and fails.
package top
