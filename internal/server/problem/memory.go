package problem

import "fmt"

// FullPage is the manual's page for all problems of a server that is full, or nearly so.
const FullPage = "docs/operate/memory.md#when-the-server-is-full"

// keptWarning is the part of their cap from which the keys that are never evicted are a problem. The alerts have it too.
const keptWarning = 0.8

// IsNearKeptCap reports whether the keys that are never evicted are near their cap, or beyond it. A cap of 0 is none.
func IsNearKeptCap(keptBytes, capBytes int64) bool {
	return capBytes > 0 && float64(keptBytes) > keptWarning*float64(capBytes)
}

// DescribeLargestKept returns a space and a sentence on what takes most of that memory, or "" without a name.
func DescribeLargestKept(name string, percent int64) string {
	if name == "" {
		return ""
	}
	return fmt.Sprintf(" The largest part, about %d%%, is %s.", percent, name)
}

// IsOutOfMemory reports whether an error reply, given without its '-', refuses a call for lack of room. Some such replies have
// another code first, but nothing is wrong with their calls either.
func IsOutOfMemory[Text string | []byte](reply Text) bool {
	for _, prefix := range [...]string{"OOM ", "ERR OOM ", "EXECABORT Transaction discarded because of: OOM "} {
		if len(reply) >= len(prefix) && string(reply[:len(prefix)]) == prefix {
			return true
		}
	}
	return false
}
