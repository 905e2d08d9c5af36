package version

import (
	"fmt"
	"slices"
)

// IsTooOld reports whether a release is before Previous. It is false for "", which is how a peer that has
// not told its release, or a Redis, appears.
func IsTooOld(release string) bool {
	return release != "" && slices.Compare(numbers(release), numbers(Previous)) < 0
}

// numbers returns the three with which a release begins.
func numbers(release string) []int {
	n := make([]int, 3)
	_, _ = fmt.Sscanf(release, "%d.%d.%d", &n[0], &n[1], &n[2]) // what is no number counts as 0
	return n
}
