package config

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/sys/bounded"
	"github.com/cellserver/cellserver/internal/sys/textfile"
	"github.com/cellserver/cellserver/resp"
)

const (
	// maxIncludes is how deep files may include each other. (Redis has no limit: a file that includes itself is read until
	// there is no memory.)
	maxIncludes = 16
	// maxIncludedFiles is how many files may be included in all. Without it, a few files that each include the
	// next one several times would take years. A pattern without a match counts as one, for the search.
	maxIncludedFiles = 10_000
	// maxFileBytes is how much is read of all files together, so naming a log or a device by mistake fails at once.
	// It has room for 100,000 users.
	maxFileBytes = 16 << 20
)

// Errors in Redis's words for lines that are not directives.
var (
	errBadDirective = errors.New("Bad directive or wrong number of arguments")
	errQuotes       = errors.New("Unbalanced quotes in configuration line")
	errSentinel     = errors.New("sentinel directive while not in sentinel mode")
)

// A reader gives a configuration the values that lines say.
type reader struct {
	config *Config
	saves  bool
	given  []given  // in the order in which they came
	names  []string // of directives without a value, in the order in which they came

	named, noted map[string]bool // what names and config.Notes have

	depth      int // of includes
	included   int // files, each as often as it was included
	readBytes  int // of all files
	invisibles int // lines with an invisible character

	cancelling *Source // of a file's line that has emptied requirepass; nil: none

	stdin     io.Reader
	fromStdin bool // whether it is to be read
}

// A given is a directive with the last value that was given for it.
type given struct {
	*directive
	as     string        // the name that was used
	broken *promiseError // the promise in it that cellserver does not keep; nil: none
}

func (r *reader) readFile(path string) error {
	content, err := bounded.ReadFile(path, maxFileBytes)
	if err != nil {
		return fmt.Errorf("can't open config file '%s': %w", path, cause(err))
	}
	return r.read(path, content)
}

func (r *reader) read(name string, content []byte) error {
	if r.readBytes += len(content); r.readBytes > maxFileBytes {
		return fmt.Errorf("with '%s', the configuration's files together are longer than %d bytes", name, maxFileBytes)
	}
	decoded, err := textfile.Decode(string(content))
	if err != nil {
		return fmt.Errorf("can't read the configuration in '%s': %w", name, err)
	}
	for line := range linesOf(decoded) {
		source, text := Source{name, line.Number}, line.Trimmed()
		if len(line.Text) > textfile.MaxLineBytes {
			return fmt.Errorf("can't read %s: %w", source, textfile.ErrLongLine)
		}
		words, err := splitLine(text)
		r.warnOfInvisible(line, source)
		if err == nil && len(words) > 0 {
			err = r.apply(Line{words, text, source})
		}
		if _, included := errors.AsType[*Error](err); included {
			return err
		}
		if err != nil {
			return locate(explain(err, line), source, text)
		}
	}
	return nil
}

// locate adds the line's position to an error, unless the error is from a line of an included file and has one already.
func locate(err error, source Source, text string) error {
	var located *Error
	if errors.As(err, &located) {
		return err
	}
	return &Error{source, withoutSecrets(text), err}
}

// splitLine returns the words of a line, the first in lower case; none for a comment or an empty line.
func splitLine(text string) ([]string, error) {
	if text == "" || text[0] == '#' {
		return nil, nil
	}
	parts, err := resp.SplitArgs([]byte(text), nil)
	if err != nil {
		return nil, errQuotes
	}
	words := texts(parts)
	if len(words) > 0 {
		words[0] = strings.ToLower(words[0])
	}
	return words, nil
}

func texts(parts [][]byte) []string {
	words := make([]string, len(parts))
	for i, part := range parts {
		words[i] = string(part)
	}
	return words
}

// apply executes one line.
func (r *reader) apply(line Line) error {
	switch name, values := line.Words[0], line.Words[1:]; name {
	case "include":
		if len(values) != 1 {
			return errBadDirective
		}
		return r.include(values[0], line.Source)
	case "loadmodule":
		return r.loadModule(values)
	case "user":
		if len(values) == 0 {
			return errBadDirective
		}
		r.config.Users = append(r.config.Users, line)
		return nil
	case "rename-command":
		if len(values) != 2 {
			return errBadDirective
		}
		r.config.Renames = append(r.config.Renames, line)
		return nil
	case "requirepass":
		r.noteRequirePass(line)
		return r.set(name, values)
	case "role":
		r.name(name) // Valkey's. It affects only users with the rule role=, which is refused.
		return nil
	case "sentinel":
		return errSentinel
	case "list-max-ziplist-entries", "list-max-ziplist-value", "lua-replicate-commands":
		r.name(name) // Redis 7 accepts these three without a value to show for it
		return nil
	default:
		return r.set(name, values)
	}
}

func (r *reader) set(name string, values []string) error {
	d := find(name)
	if d == nil && isOfModule(name) && len(values) > 0 {
		r.name(name)
		return nil
	}
	if d == nil {
		return errBadDirective
	}
	if len(values) == 0 {
		return errArity
	}
	if _, several := d.kind.(severalWords); several && len(values) == 1 {
		words, err := resp.SplitArgs([]byte(values[0]), nil)
		if err != nil {
			return errQuotes
		}
		if len(words) > 0 {
			values = texts(words)
		}
	}
	var err error
	if d.name == "save" {
		err = r.addSavePoints(d, values)
	} else {
		err = d.set(r.config, values)
	}
	var broken *promiseError
	if err != nil && !errors.As(err, &broken) {
		return err
	}
	r.config.markGiven(d)
	said := given{d, name, broken}
	if i := slices.IndexFunc(r.given, func(each given) bool { return each.directive == d }); i >= 0 {
		r.given[i] = said
	} else {
		r.given = append(r.given, said)
	}
	return nil
}

// addSavePoints applies a save line. The first one clears the default, as an empty one does. Each further one adds
// to those before it.
func (r *reader) addSavePoints(save *directive, values []string) error {
	var earlier []SavePoint
	if r.saves && strings.Join(values, "") != "" {
		earlier = r.config.Save
	}
	r.saves, r.config.Save = true, nil // or set would spell out all earlier points, for each line
	err := save.set(r.config, values)
	r.config.Save = append(earlier, r.config.Save...)
	return err
}

func (r *reader) name(name string) { appendOnce(&r.names, &r.named, name) }

// appendOnce appends a text to a list that lacks it. It keeps the list's texts in a set, which may be nil at first.
func appendOnce(list *[]string, set *map[string]bool, text string) {
	if *set == nil {
		*set = map[string]bool{}
		for _, each := range *list {
			(*set)[each] = true
		}
	}
	if !(*set)[text] {
		*list, (*set)[text] = append(*list, text), true
	}
}

// include reads the files that a pattern matches, in the order of their names. Relative paths start at the directory of the
// including file (in Redis, at the working directory, which dir changes).
func (r *reader) include(pattern string, source Source) error {
	if r.depth == maxIncludes {
		return fmt.Errorf("files include each other more than %d deep", maxIncludes)
	}
	written := pattern
	if !filepath.IsAbs(pattern) && source.File != "" && source.File != stdinName {
		pattern = filepath.Join(filepath.Dir(source.File), pattern)
	}
	paths := []string{pattern}
	if strings.ContainsAny(pattern, "*?[") {
		var err error
		if paths, err = filepath.Glob(pattern); err != nil {
			return err
		}
		// A pattern may match nothing, but this one was probably meant to, and the password may be in those files.
		if at, _ := textfile.Index(written); len(paths) == 0 && (at >= 0 || strings.ContainsAny(written, "“”‘’")) {
			return errors.New("the pattern matches no file, and has an invisible character or typographic quotes")
		}
	}
	if r.included += max(len(paths), 1); r.included > maxIncludedFiles {
		return fmt.Errorf("files are included more than %d times in all", maxIncludedFiles)
	}
	r.depth++
	defer func() { r.depth-- }()
	for _, path := range paths {
		if err := r.readFile(path); err != nil {
			return err
		}
	}
	return nil
}

// loadModule accepts the module that this server stands in for, and no other.
func (r *reader) loadModule(values []string) error {
	if len(values) == 0 {
		return errBadDirective
	}
	if err := CheckModule(values[0]); err != nil {
		return err
	}
	r.note(fmt.Sprintf("loadmodule %s: redis-cell's commands are built in; the file is not loaded", values[0]))
	return nil
}

// CheckModule returns an error unless the file's name is that of redis-cell. The file need not exist.
func CheckModule(path string) error {
	name := strings.NewReplacer("-", "", "_", "").Replace(strings.ToLower(filepath.Base(path)))
	if !strings.Contains(name, "rediscell") {
		return errors.New("cellserver has no modules; redis-cell's commands are built in")
	}
	return nil
}

func (r *reader) note(text string) { appendOnce(&r.config.Notes, &r.noted, text) }
