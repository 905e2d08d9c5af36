package acl

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

// A passwordHash is the SHA-256 of a password.
type passwordHash [sha256.Size]byte

func hashOf(password []byte) passwordHash { return sha256.Sum256(password) }

// Hash returns a password's hash as rules and ACL LIST have it, without the #.
func Hash(password string) string { return hashOf([]byte(password)).String() }

// parseHash reads a hash in hexadecimal digits, lower case as Redis requires.
func parseHash(digits string) (hash passwordHash, ok bool) {
	if len(digits) != 2*len(hash) || strings.ToLower(digits) != digits {
		return hash, false
	}
	_, err := hex.Decode(hash[:], []byte(digits))
	return hash, err == nil
}

func (h passwordHash) String() string { return hex.EncodeToString(h[:]) }

// Bits of a password made by [GeneratePassword].
const (
	DefaultPasswordBits = 256
	MaxPasswordBits     = 4096 // as in Redis
)

// GeneratePassword returns a password of random hexadecimal digits, of at least the given number of bits, 1 to MaxPasswordBits.
func GeneratePassword(bits int) string {
	if bits < 1 || bits > MaxPasswordBits {
		panic("acl: no password of that many bits")
	}
	var random [MaxPasswordBits / 8]byte
	digits := (bits + 3) / 4
	_, _ = rand.Read(random[:(digits+1)/2]) // never fails: crypto/rand ends the program rather
	return hex.EncodeToString(random[:])[:digits]
}
