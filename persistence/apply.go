package persistence

// maxNameBytes is the longest name of a command that rename-command allows.
const maxNameBytes = 128

// Apply executes a command, or holds it until its transaction ends, in which case the times are those of EXEC. There must be at
// least one word, the name; Apply keeps no reference to the words. An error comes from tell.
func (a *Applier) Apply(words [][]byte, at Times) error {
	switch name := a.ownName(words[0]); {
	case string(name) == "multi":
		if a.transaction == nil {
			a.transaction = &transaction{}
		}
		return nil
	case string(name) == "exec":
		return a.exec(at)
	case a.transaction == nil:
		return a.apply(name, words, at)
	}
	t := a.transaction
	for _, word := range words {
		t.words = append(t.words, append([]byte{}, word...))
	}
	t.ends = append(t.ends, len(t.words))
	return nil
}

// exec executes the commands of a transaction.
func (a *Applier) exec(at Times) error {
	t := a.transaction
	if t == nil {
		return nil
	}
	a.transaction = nil
	begin := 0
	for _, end := range t.ends {
		words := t.words[begin:end]
		if err := a.apply(a.ownName(words[0]), words, at); err != nil {
			return err
		}
		begin = end
	}
	return nil
}

// apply executes a command and reports its outcome.
func (a *Applier) apply(name []byte, words [][]byte, at Times) error {
	if a.ChangeScripts != nil && a.applyToScripts(name, words) {
		return nil
	}
	command := appliedCommands[string(name)]
	if command == nil || len(words) < command.minWords {
		return a.tell(Event{Outcome: Unknown, Words: words, Source: a.Source})
	}
	var outcome Outcome
	var err error
	switch {
	case a.exists(a.db) || command.scope == anyDatabase:
		outcome, err = command.apply(a, words, at)
	case command.scope == writesSelected:
		outcome = NoDatabase
	}
	event := Event{Outcome: outcome, Name: command.name, Words: words, Source: a.Source}
	switch outcome {
	case Unknown:
		event.Name = ""
	case LongKey, OtherType, OtherString:
		if event.Key = words[1]; a.longKey != nil {
			event.Key = a.longKey
		}
	}
	a.longKey = nil
	if told := a.tell(event); told != nil {
		return told
	}
	return err
}

// ownName returns a command's original name in lower case, or "" if the word is not a command. The name is valid until the next
// call.
func (a *Applier) ownName(word []byte) []byte {
	if len(word) > maxNameBytes {
		return nil
	}
	a.name = append(a.name[:0], word...)
	for i, c := range a.name {
		if c-'A' < 26 {
			a.name[i] = c | 0x20
		}
	}
	if own, renamed := a.Renamed[string(a.name)]; renamed {
		a.name = append(a.name[:0], own...)
	}
	return a.name
}

// InTransaction reports whether a MULTI has arrived without its EXEC.
func (a *Applier) InTransaction() bool { return a.transaction != nil }

// HasWaitingStrings reports whether there are strings that the sink has not received, and that have
// not been reported as OtherString yet.
func (a *Applier) HasWaitingStrings() bool { return len(a.strings.young)+len(a.strings.old) > 0 }

// LacksKeys reports whether SWAPDB, MOVE or COPY has brought keys from a database that does not
// exist here into one that does. The sink has not received them.
func (a *Applier) LacksKeys() bool { return a.lacksKeys }

// Database returns the database of the next command, which may not exist here.
func (a *Applier) Database() int { return a.db }

// Restart drops an open transaction and continues in a database, because another file or another connection begins. Strings
// keep waiting.
func (a *Applier) Restart(db int) {
	a.transaction, a.db = nil, db
}

// Finish says that no further command will come that could give a waiting string its expiry. An error comes from tell.
func (a *Applier) Finish() error {
	return a.strings.finish()
}
