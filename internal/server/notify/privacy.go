package notify

import (
	"crypto/sha256"
	"encoding/hex"
)

// CutMark stands for the part of a key that is not shown.
const CutMark = "..."

// ShownKey returns a key as top-keys-privacy lets it be shown.
func ShownKey(key, privacy string) string {
	const shownDigits = 16
	switch privacy {
	case "hash":
		sum := sha256.Sum256([]byte(key))
		return hex.EncodeToString(sum[:])[:shownDigits]
	case "cut":
		return key[:len(key)/2] + CutMark
	}
	return key
}
