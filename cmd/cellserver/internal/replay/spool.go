package replay

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"os"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/accesslog"
)

// spoolMemoryBytes holds about two million calls, so most runs need no file.
const spoolMemoryBytes = 16 << 20

// A spool keeps calls for further passes, each as three varints: the time since the last, the cost and
// the caller's index. It has no names.
type spool struct {
	file             *os.File // has the older calls; nil until the memory is full
	recent           []byte
	calls, lastNanos int64
}

func (s *spool) add(calls []accesslog.Call) error {
	for _, c := range calls {
		for _, n := range [...]int64{c.Nanos - s.lastNanos, c.Cost, int64(c.Caller)} {
			s.recent = binary.AppendVarint(s.recent, n)
		}
		s.calls, s.lastNanos = s.calls+1, c.Nanos
	}
	if len(s.recent) < spoolMemoryBytes {
		return nil
	}
	if err := s.flush(); err != nil {
		return fmt.Errorf("suggestions for so long a log need a temporary file, so set TMPDIR or give --rule: %w", err)
	}
	return nil
}

func (s *spool) flush() error {
	if s.file == nil {
		file, err := os.CreateTemp("", "cellserver-replay-")
		if err != nil {
			return err
		}
		s.file = file
		os.Remove(file.Name()) // so that Ctrl-C leaves nothing; on Windows, close removes it
	}
	_, err := s.file.Write(s.recent)
	s.recent = s.recent[:0]
	return err
}

// each visits all calls, and shows the percentage done in the given format.
func (s *spool) each(meter *progress, format string, visit func([]accesslog.Call) error) (err error) {
	var all io.Reader = bytes.NewReader(s.recent)
	if s.file != nil {
		all = io.MultiReader(io.NewSectionReader(s.file, 0, math.MaxInt64), all)
	}
	in, batch, nanos := bufio.NewReader(all), make([]accesslog.Call, 0, 1<<16), int64(0)
	for done := int64(1); done <= s.calls; done++ {
		var numbers [3]int64
		for i := range numbers {
			if numbers[i], err = binary.ReadVarint(in); err != nil {
				return err
			}
		}
		nanos += numbers[0]
		batch = append(batch, accesslog.Call{Nanos: nanos, Cost: numbers[1], Caller: int(numbers[2])})
		if len(batch) == cap(batch) || done == s.calls {
			if err := visit(batch); err != nil {
				return err
			}
			batch = batch[:0]
			meter.show(format, 100*done/s.calls)
		}
	}
	return nil
}

func (s *spool) close() {
	if s.file != nil {
		s.file.Close()
		os.Remove(s.file.Name())
	}
}
