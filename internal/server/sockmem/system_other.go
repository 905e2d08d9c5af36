//go:build !linux

package sockmem

import "errors"

// No socket joins a Set here, so the functions below are never called.
const isSupported = false

func bufferBytes(int) int64      { return 0 }
func unsentBytes(int) int        { return 0 }
func unreadBytes(int) int        { return 0 }
func isBlocked(int) bool         { return false }
func reset(int)                  {}
func duplicate(int) (int, error) { return 0, errors.ErrUnsupported }
func closeDescriptor(int)        {}

func capReceive(int, int) *receiveSizes { return nil }
func restoreReceive(int, *receiveSizes) {}
