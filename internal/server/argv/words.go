package argv

import (
	"bytes"
	"strings"

	"github.com/cellserver/cellserver/resp"
)

// Is compares a word of a command with a keyword, ignoring case.
func Is(word []byte, keyword string) bool {
	return len(word) == len(keyword) && strings.EqualFold(string(word), keyword)
}

// Printed returns a word as error replies show it: a zero byte ends it, as it ends a string in C.
func Printed(word []byte) string {
	text, _, _ := strings.Cut(string(word), "\x00")
	return text
}

// IsPlain reports whether a name can appear in CLIENT LIST: it must be printable and without spaces.
func IsPlain(name []byte) bool {
	for _, b := range name {
		if b < '!' || b > '~' {
			return false
		}
	}
	return true
}

// ParseOnOff reads the ON or OFF of a CLIENT subcommand.
func ParseOnOff(word []byte) (on, ok bool) {
	return Is(word, "ON"), Is(word, "ON") || Is(word, "OFF")
}

// CloneWords copies words, whose memory belongs to the input.
func CloneWords(words [][]byte) [][]byte {
	joined := bytes.Join(words, nil)
	clones := make([][]byte, len(words))
	for i, word := range words {
		clones[i], joined = joined[:len(word):len(word)], joined[len(word):]
	}
	return clones
}

// wordBytes is how much memory a word uses besides its bytes: its slice header.
const wordBytes = 24

// MemoryOf returns how many bytes of memory cloned words use.
func MemoryOf(words [][]byte) (bytes int) {
	for _, word := range words {
		bytes += len(word) + wordBytes
	}
	return bytes
}

// A ReplyError is an error reply's text, without the leading '-'.
type ReplyError string

func (e ReplyError) Error() string { return string(e) }

// The replies to wrong arguments that many commands share.
const (
	ErrSyntax     = ReplyError(resp.ErrTextSyntax)
	ErrNotInteger = ReplyError(resp.ErrTextNotAnInteger)
	ErrNoSuchKey  = ReplyError("ERR no such key")
	ErrDBIndex    = ReplyError("ERR DB index is out of range")
	ErrKeyTooLong = ReplyError("ERR key is longer than 65535 bytes")
)
