package caller

import (
	"crypto/sha256"
	"encoding/base64"
)

// maxPlainID is the longest identity that is sent as it is, in bytes. Clients in all languages must
// agree on it.
const maxPlainID = 1024

// Identity returns an identity as the commands on policies get it: as it is, or as a hash if it is long.
func Identity(id string) string {
	if len(id) > maxPlainID {
		return string(AppendHash(nil, id))
	}
	return id
}

// AppendHash appends what stands for a text that is too long for a key.
func AppendHash(b []byte, text string) []byte {
	sum := sha256.Sum256([]byte(text))
	return base64.RawURLEncoding.AppendEncode(append(b, "%h"...), sum[:24])
}
