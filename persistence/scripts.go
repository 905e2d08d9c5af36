package persistence

import (
	"strconv"

	"github.com/cellserver/cellserver/internal/script/scriptlog"
)

// Package scriptlog has the records of stored scripts. An RDB file has their number in the field auxScripts,
// and then the last word of each record in a field auxScript. Redis and earlier releases ignore both.
const (
	auxScripts = "cellserver-scripts"
	auxScript  = "cellserver-script"
)

// auxRedisScript is the field in which a Redis before 7 writes the text of each script, if it has had a replica.
const auxRedisScript = "lua"

// WriteScripts writes the stored scripts. It must come before all entries. Close returns any error.
func (w *RDBWriter) WriteScripts(texts []string) {
	w.aux(auxScripts, strconv.Itoa(len(texts)))
	for _, text := range texts {
		for _, words := range (scriptlog.Change{Verb: scriptlog.Load, Text: text}).Records() {
			w.aux(auxScript, string(words[2]))
			if len(w.buf) >= writerBytes {
				w.flush()
			}
		}
	}
}

// WriteScripts is [RDBWriter.WriteScripts].
func (s *Snapshot) WriteScripts(texts []string) { s.writer.WriteScripts(texts) }

// WriteScripts is [RDBWriter.WriteScripts], for scripts that were read after the rewrite had begun.
func (r *Rewrite) WriteScripts(texts []string) { r.base.writer.WriteScripts(texts) }

// AppendScriptRecord queues a record of package scriptlog, and keeps its words.
func (l *Log) AppendScriptRecord(words [][]byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.enqueue(item{script: words})
}

func (r *rdbReader) auxScript() error {
	if r.skipsScripts {
		return r.in.skipStrings(1)
	}
	word, _, err := r.in.string(MaxKeyBytes)
	r.found.changeScripts(r.scripts.Decode(word))
	return err
}

func (r *rdbReader) auxRedisScript() error {
	if r.skipsScripts || r.found.Scripts.IsFull() { // such a Redis never drops a script, so there may be gigabytes
		return r.in.skipStrings(1)
	}
	text, tooLong, err := r.in.string(scriptlog.MaxTotalBytes)
	if err == nil && !tooLong {
		r.found.changeScripts(scriptlog.Change{Verb: scriptlog.Load, Text: string(text)})
	}
	return err
}

// applyToScripts passes on what a command does to the stored scripts, and reports whether it does nothing else.
// Apart from our own records, these are commands that only a Redis before 7 logs and replicates.
func (a *Applier) applyToScripts(name []byte, words [][]byte) (isDone bool) {
	switch {
	case scriptlog.IsRecord(words):
		a.ChangeScripts(a.scripts.Decode(words[2]))
	case string(name) == "script" && len(words) == 3 && isOneOf(words[1], "LOAD"):
		a.ChangeScripts(scriptlog.Change{Verb: scriptlog.Load, Text: string(words[2])})
	case string(name) == "script" && len(words) >= 2 && isOneOf(words[1], "FLUSH"):
		a.ChangeScripts(scriptlog.Change{Verb: scriptlog.Flush})
	case string(name) == "eval" && len(words) >= 3:
		a.ChangeScripts(scriptlog.Change{Verb: scriptlog.Load, Text: string(words[1])})
		return false // it has changed keys too
	default:
		return false
	}
	return true
}

func (f *Found) changeScripts(c scriptlog.Change) {
	if f.Scripts == nil {
		f.Scripts = &scriptlog.Set{}
	}
	f.Scripts.Apply(c)
}
