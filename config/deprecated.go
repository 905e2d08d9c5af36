package config

import (
	"fmt"
	"strings"
)

// Help returns a line for each of the most common directives.
//
// Deprecated: Use [Options].
func Help() string {
	var b strings.Builder
	for _, option := range Options() {
		fmt.Fprintf(&b, "  %-28s%s\n", option.Name, option.Help)
	}
	return b.String()
}
