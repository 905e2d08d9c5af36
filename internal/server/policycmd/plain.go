package policycmd

import (
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/resp"
)

// This file splits the usual CL.CHECK in two, so that its reply can be written without its shard.

// IsPlain reports whether Preload has chosen limits for a call that still hold, are all the file's own, and
// need only the engine. The caller has the call's shard.
func (s *Service) IsPlain(c *Check) bool {
	w := &s.workers[c.shard]
	e := w.shard.Engine()
	return c.isChosen && c.isPlain && c.chosenAt == w.otherChanges(e) && w.noted == c.file
}

// DecidePlain is CheckPrepared without the reply, for a call that IsPlain. If the call turns out not to be, it does nothing.
func (s *Service) DecidePlain(c *Check) (isPlain bool, err error) {
	before := c.engine.ChangeCount()
	c.verdict = verdict{}
	if err = c.decideUsual(&c.verdict, engine.StopAtSiblings); err == engine.ErrSibling {
		c.isPlain = false
		return false, nil
	}
	s.workers[c.shard].counterChanges += c.engine.ChangeCount() - before
	c.ownDecisions = append(c.ownDecisions[:0], c.decisions...)
	c.decisions = c.ownDecisions
	return true, err
}

// AppendPlainReply follows DecidePlain, and uses nothing of the shard.
func (c *Check) AppendPlainReply(to []byte) []byte {
	out := resp.Writer{Buf: to}
	writeReply(&out, &c.verdict, []*Check{c})
	return out.Buf
}
