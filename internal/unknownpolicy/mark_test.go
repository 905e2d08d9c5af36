package unknownpolicy

import (
	"errors"
	"fmt"
	"testing"
)

func TestIsAbout(t *testing.T) {
	cause := errors.New("unknown policy 'other'")
	err := fmt.Errorf("a call: %w", errors.Join(Mark(cause, "api"), Mark(cause, "login")))
	for name, want := range map[string]bool{"api": true, "Login": true, "other": false, "": false} {
		if got := IsAbout(err, name); got != want {
			t.Errorf("about %q: got %t, want %t", name, got, want)
		}
	}
	if marked := Mark(cause, "api"); !errors.Is(marked, cause) || marked.Error() != cause.Error() {
		t.Errorf("the mark has made %q of %q", marked, cause)
	}
}
