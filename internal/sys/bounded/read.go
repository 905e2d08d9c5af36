package bounded

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// A SizeError refuses an input that is larger than its bound.
type SizeError struct{ MaxBytes int }

func (e SizeError) Error() string {
	size := fmt.Sprintf("%d bytes", e.MaxBytes)
	if e.MaxBytes%(1<<20) == 0 {
		size = fmt.Sprintf("%d MiB", e.MaxBytes>>20)
	}
	return "larger than the maximum of " + size
}

// IsTooLarge reports whether an error is, or wraps, a SizeError.
func IsTooLarge(err error) bool { return errors.As(err, &SizeError{}) }

// ReadAll reads a stream to its end. It returns a SizeError if that has more than maxBytes.
func ReadAll(in io.Reader, maxBytes int) ([]byte, error) {
	content, err := io.ReadAll(io.LimitReader(in, int64(maxBytes)+1))
	switch {
	case err != nil:
		return nil, err
	case len(content) > maxBytes:
		return nil, SizeError{maxBytes}
	}
	return content, nil
}

// ReadFile is ReadAll for a file. Each error is an *fs.PathError.
func ReadFile(path string, maxBytes int) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	content, err := ReadAll(file, maxBytes)
	if IsTooLarge(err) {
		err = &fs.PathError{Op: "read", Path: path, Err: err}
	}
	return content, err
}
