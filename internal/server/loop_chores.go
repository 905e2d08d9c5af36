package server

// This file does the work that a connection leaves behind and that no client waits for, such as releasing the keys that it
// watched. If there is much of it, the loop does a piece at a time between passes.

// choreTime is how long chores take between two passes. Watching a key takes longer than releasing it, so chores keep up.
const choreTime = heavyTime

// pieceLength is how many keys, names or connections are handled between two looks at the clock: 10 to 100 microseconds of
// work.
const pieceLength = 128

// do does the first piece of a chore now and the rest between passes.
func (l *loop) do(work chore) {
	if work() {
		l.chores = append(l.chores, work)
	}
}

// afterChores calls a function after all current chores are done.
func (l *loop) afterChores(do func()) {
	if len(l.chores) == 0 {
		do()
		return
	}
	l.chores = append(l.chores, func() (more bool) { do(); return false })
}

// doChores continues the oldest chores.
func (l *loop) doChores() {
	if len(l.chores) == 0 {
		return
	}
	for began := l.server.clock.Uptime(); len(l.chores) > 0 && l.server.clock.Uptime()-began < choreTime; {
		if !l.chores[0]() {
			l.chores[0] = nil
			l.chores = l.chores[1:]
		}
	}
	if len(l.chores) == 0 {
		l.chores = nil
	}
}

// inPieces returns a chore that calls do for each element of a list, pieceLength elements at a time.
func inPieces[T any](list []T, pieceLength int, do func(T)) chore {
	return func() (more bool) {
		n := min(pieceLength, len(list))
		for _, each := range list[:n] {
			do(each)
		}
		list = list[n:]
		return len(list) > 0
	}
}
