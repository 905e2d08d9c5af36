package describe

import (
	"fmt"
	"strings"
)

// Size writes bytes in the units of INFO.
func Size(n int64) string { return Scaled(n, 1024, "B", "K", "M", "G", "T") }

// Scaled writes a number in the largest unit that it reaches. Each unit is step times the one before.
func Scaled(n int64, step float64, units ...string) string {
	value, unit := float64(n), 0
	for value >= step && unit+1 < len(units) {
		value, unit = value/step, unit+1
	}
	if value < 10 {
		return strings.TrimSuffix(fmt.Sprintf("%.1f", value), ".0") + units[unit]
	}
	return fmt.Sprintf("%.0f", value) + units[unit]
}
