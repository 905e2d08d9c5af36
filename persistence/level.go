package persistence

import "github.com/cellserver/cellserver/internal/eviction"

// This file writes and reads a key's eviction.Level, in places where Redis and earlier releases accept it.
// docs/dev/decisions/0026-eviction.md says why.

// levels counts those with and without eviction.Short.
const levels = 2 * eviction.Levels

// pxatOfLevel has the spellings of a SET's option.
var pxatOfLevel = [levels][4]byte{
	eviction.Unknown: {'P', 'X', 'A', 'T'},
	eviction.Little:  {'p', 'X', 'A', 'T'},
	eviction.Some:    {'P', 'x', 'A', 'T'},
	eviction.Half:    {'p', 'x', 'A', 'T'},

	eviction.Short | eviction.Unknown: {'P', 'X', 'a', 'T'},
	eviction.Short | eviction.Little:  {'p', 'X', 'a', 'T'},
	eviction.Short | eviction.Some:    {'P', 'x', 'a', 'T'},
	eviction.Short | eviction.Half:    {'p', 'x', 'a', 'T'},
}

// levelOfSet returns the level that the options of a SET spell.
func levelOfSet(options [][]byte) eviction.Level {
	if len(options) == 2 && len(options[0]) == len("PXAT") {
		for level, spelling := range pxatOfLevel {
			if spelling == [4]byte(options[0]) {
				return eviction.Level(level)
			}
		}
	}
	return eviction.Unknown
}

// frequencyBase is added to a level in an RDB file, so that Little is what Redis's LFU gives a new key.
const frequencyBase = 4

func levelOfFrequency(frequency byte) eviction.Level {
	if frequency-frequencyBase < levels {
		return eviction.Level(frequency - frequencyBase)
	}
	return eviction.Unknown
}

// A levelSink is a Sink that keeps levels.
type levelSink interface {
	// SetLevel gives the level of the keys that are stored until the next call.
	SetLevel(level eviction.Level)
}
