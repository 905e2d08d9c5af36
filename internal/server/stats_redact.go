package server

import (
	"bytes"
	"regexp"
	"slices"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/config"
)

// This file keeps passwords out of SLOWLOG, MONITOR and errors, also those of mistyped commands.

var redactedWord = []byte("(redacted)")

// redacted returns a command's words as others may see them: "(redacted)" replaces each word that may be a secret.
func redacted(cmd *operation, words [][]byte) [][]byte {
	secret := cmd.SecretWords(words, config.IsSecret)
	if secret == nil {
		return words
	}
	shown := make([][]byte, len(words))
	for i, word := range words {
		if shown[i] = word; secret[i] {
			shown[i] = redactedWord
		}
	}
	if cmd.Secrets == command.SettingValues {
		redactAfterUnknown(shown)
	}
	return shown
}

// redactAfterUnknown hides the words of CONFIG SET from an unknown directive on. That may be a misspelt
// masterauth, or a part of a password.
func redactAfterUnknown(words [][]byte) {
	isKnown := true
	for i := 2; i < len(words); i++ {
		if isKnown = isKnown && (i%2 == 1 || config.IsDirective(words[i])); !isKnown {
			words[i] = redactedWord
		}
	}
}

// beforePassword matches the words that a password follows, with the likely slips in AUTH.
var beforePassword = regexp.MustCompile(`^(?i:setuser|requirepass|(master|primary)auth|a[uth]{2,4}2?|uath)$`)

// withoutPasswords returns the words of an unknown command as its error may quote them.
func withoutPasswords(words [][]byte) [][]byte {
	for i := 1; i < min(len(words), 8); i++ {
		if beforePassword.Match(words[i-1]) || len(words[i]) > 1 && bytes.HasPrefix(words[i], []byte(">")) {
			return append(slices.Clone(words[:i]), redactedWord)
		}
	}
	return words
}
