package cmdinfo

import (
	"errors"
	"fmt"
	"strings"

	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/config"
)

// A Renamer obeys rename-command. It also knows the commands of Redis and Valkey that this server lacks, so that a
// configuration that disables them causes no error.
type Renamer struct {
	names  *command.Table
	absent map[string]bool // by name; true: no other command may take that name
	Notes  []string        // for the log
}

// NewRenamer returns a Renamer for a server's commands. absent are the other commands of Redis 7.0.
func NewRenamer(names *command.Table, absent []string) *Renamer {
	r := &Renamer{names: names, absent: make(map[string]bool)}
	for name := range strings.FieldsSeq(laterCommands) {
		r.absent[name] = false // Redis 7.0 lets another command have it
	}
	for _, name := range absent {
		r.absent[name] = true
	}
	return r
}

// laterCommands are the commands introduced in Redis 7.2 to 8.12 and Valkey 7.2 to 9.2.
const laterCommands = `
	arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget armset arnext arop arring arscan arseek arset
	backup bitconvert bitrangeintarray bitroarop bless blmovem bzmove clusterscan commandlog delex delifeq digest gcra hexpire hexpireat
	hexpiretime hgetdel hgetex himport hotkeys hpersist hpexpire hpexpireat hpexpiretime hpttl hsetex httl increx lmovem msetex phdel phget
	phgetall phmget phmset phpathcount phpathdel phpathexists phpathscan phprefixes phscan phset saddex sdiffcard sexpire sexpireat
	sexpiretime sflush spersist spexpire spexpireat spexpiretime spttl sttl sunioncard syncslots trimslots vadd vcard vdim vemb vgetattr
	vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim xackdel xcfgset xdelex xidmprecord xnack zmove zmovemember`

// Rename obeys the configuration's rename-command lines. Errors use Redis's words and name the line.
func (r *Renamer) Rename(lines []config.Line) error {
	for _, line := range lines {
		from, to := strings.ToLower(line.Words[1]), strings.ToLower(line.Words[2])
		if err := r.renameOne(from, to); err != nil {
			return &config.Error{Source: line.Source, Text: line.Text, Err: err}
		}
	}
	return nil
}

// renameOne gives a command another name, or none. COMMAND and error replies still use its original name.
func (r *Renamer) renameOne(from, to string) error {
	known := r.names.Answers(from)
	_, absent := r.absent[from]
	switch {
	case !known && !absent:
		return errors.New("No such command in rename-command")
	case len(to) > command.MaxNameBytes:
		return fmt.Errorf("A command's name has at most %d bytes", command.MaxNameBytes)
	case to != "" && to != from && (r.names.Answers(to) || r.absent[to]):
		return errors.New("Target command name already exists")
	case !known:
		delete(r.absent, from)
		if to != "" {
			r.absent[to] = true
			r.Notes = append(r.Notes, fmt.Sprintf("rename-command %s %s: cellserver has no command %s to rename to %s", from, to, from, to))
		}
		return nil
	}
	r.names.Rename(from, to)
	return nil
}

// Renamed maps the new names of commands to their original ones: a Redis with the same lines writes the new names to its log.
func Renamed(lines []config.Line) map[string]string {
	names := make(map[string]string, len(lines))
	for _, line := range lines {
		if to := strings.ToLower(line.Words[2]); to != "" {
			names[to] = strings.ToLower(line.Words[1])
		}
	}
	return names
}
