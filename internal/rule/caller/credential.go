package caller

import (
	"crypto/sha256"
	"encoding/base64"
	"slices"
	"strings"
)

// credentialWords decide which counters have a hash in their stored key, so a new word resets counters.
var credentialWords = []string{"auth", "token", "key", "secret", "session", "pass", "signature", "cookie"}

// IsCredentialName reports whether the values of a header, or of a field that stands for one, are taken
// for credentials. cellgate and replay know such a caller only by [CredentialHash].
func IsCredentialName(name string) bool {
	name = strings.ToLower(name)
	return slices.ContainsFunc(credentialWords, func(word string) bool { return strings.Contains(name, word) })
}

// CredentialHashBytes is the length of a [CredentialHash].
const CredentialHashBytes = 24

// CredentialHash returns the name of the caller who has a credential. Stored keys have it, so it must
// not change.
func CredentialHash(value string) string {
	sum := sha256.Sum256([]byte(value))
	var text [CredentialHashBytes]byte
	base64.RawURLEncoding.Encode(text[:], sum[:18])
	return string(text[:])
}
