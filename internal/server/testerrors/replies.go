package testerrors

import (
	"slices"
	"strings"
	"sync"
)

// maxReplies is more than anybody reads of a failed test.
const maxReplies = 100

// Replies has each of the first error replies once. It is safe for concurrent use, and the zero value
// is empty.
type Replies struct {
	mu    sync.Mutex
	texts []string
}

// Add keeps a copy of a reply.
func (r *Replies) Add(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.texts) < maxReplies && !slices.Contains(r.texts, text) {
		r.texts = append(r.texts, strings.Clone(text))
	}
}

// Take returns the replies, and forgets them.
func (r *Replies) Take() (texts []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	texts, r.texts = r.texts, nil
	return texts
}
