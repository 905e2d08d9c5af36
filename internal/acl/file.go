package acl

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"maps"
	"os"
	"slices"
	"strings"
	"unicode"

	"github.com/cellserver/cellserver/internal/sys/bounded"
	"github.com/cellserver/cellserver/internal/sys/textfile"
	"github.com/cellserver/cellserver/internal/sys/vfs"
)

const (
	// MaxFileBytes is the size of the largest ACL file. It has room for 100,000 users, as a configuration has.
	MaxFileBytes = 16 << 20
	// maxFaultBytes is the length from which an error names no more faults. A wrong file has one in every line.
	maxFaultBytes = 16 << 10
)

// Load replaces all users by those of an ACL file. Users who are the same as before keep their connections. It returns
// the users that have changed or are gone: their connections can do nothing more and must be closed. The default user
// keeps its connections, however it changes; a file that does not define it resets it to what requirepass makes.
//
// An error names the faults of all lines in Redis's words, and nothing has changed then.
func (s *Store) Load(path string) (replaced []*User, err error) {
	content, err := bounded.ReadFile(path, MaxFileBytes)
	if err != nil {
		return nil, fmt.Errorf("Error loading ACLs, opening file '%s': %s", path, reason(err))
	}
	decoded, err := textfile.Decode(string(content))
	if err != nil {
		return nil, fmt.Errorf("Error loading ACLs, reading file '%s': %w", path, err)
	}
	s.changing.Lock()
	defer s.endChange()
	profiles, err := s.parseFile(path, decoded)
	if err != nil {
		return nil, err
	}
	if profiles[DefaultUser] == nil {
		profiles[DefaultUser] = allPowerful(s.catalogue)
		_ = s.settlePasswords(DefaultUser, profiles[DefaultUser], nil) // only words can be at fault
	}
	before := *s.users.Load()
	users := make(map[string]*User, len(profiles))
	for name, p := range profiles {
		user := before[name]
		if user == nil || name != DefaultUser && !user.current.Load().equal(p) {
			user = &User{name: name}
		}
		user.put(s.catalogue, p)
		users[name] = user
	}
	s.users.Store(&users)
	for user := range maps.Values(before) {
		if users[user.name] != user {
			replaced = append(replaced, user)
		}
	}
	s.disarm(replaced)
	return replaced, nil
}

// reason returns a system error's text as C's strerror has it, with a capital letter.
func reason(err error) string {
	var pathError *fs.PathError
	if errors.As(err, &pathError) {
		err = pathError.Err
	}
	text := []rune(err.Error())
	text[0] = unicode.ToUpper(text[0])
	return string(text)
}

// A fileError lists the faults of an ACL file in Redis's words.
type fileError struct {
	text  string
	cause error
}

func (e fileError) Error() string { return e.text }
func (e fileError) Unwrap() error { return e.cause }

// parseFile reads the lines of an ACL file.
func (s *Store) parseFile(path, content string) (map[string]*profile, error) {
	profiles := make(map[string]*profile)
	var faults strings.Builder
	var ofPasswords error // the only fault that a caller acts on
	hasDefault := false
	for line := range linesOf(content) {
		if len(line.Text) > textfile.MaxLineBytes {
			return nil, fmt.Errorf("Error loading ACLs, reading file '%s', line %d: %w", path, line.Number, textfile.ErrLongLine)
		}
		if strings.Contains(line.Text, DefaultUser) { // which spares most lines their splitting
			name, _, _ := s.splitLine(line.Trimmed())
			hasDefault = hasDefault || name == DefaultUser
		}
	}
	for line := range linesOf(content) {
		if line.Trimmed() == "" || isComment(line.Trimmed()) {
			continue
		}
		if faults.Len() > maxFaultBytes {
			fmt.Fprintf(&faults, "%s was not checked from line %d on. ", path, line.Number)
			break
		}
		place, before := fmt.Sprintf("%s:%d", path, line.Number), faults.Len()
		switch name, words, ok := s.splitLine(line.Trimmed()); {
		case !ok && strings.HasPrefix(line.Trimmed(), "role "):
			fmt.Fprintf(&faults, "%s: %v. ", place, errRoles)
		case !ok:
			fmt.Fprintf(&faults, "%s should start with user keyword followed by the username. ", place)
		case hasSpaces(name): // not shown: the rules may be part of it
			fmt.Fprintf(&faults, "%s: username contains invalid characters. ", place)
		case s.isJoined(name, words, hasDefault):
			fmt.Fprintf(&faults, "%s: %v. ", place, errName)
		case profiles[name] != nil:
			fmt.Fprintf(&faults, "WARNING: Duplicate user '%s' found on line %d. ", name, line.Number)
		default:
			profiles[name] = s.parseRules(&faults, place, words)
			if err := s.settlePasswords(name, profiles[name], words); err != nil && faults.Len() == before {
				fmt.Fprintf(&faults, "%s: %v. ", place, err)
				ofPasswords = errors.Join(ofPasswords, err)
			}
		}
		if cause := cmp.Or(textfile.Invisible(line.Text), textfile.StrayByte(line.Text)); cause != "" && faults.Len() > before {
			fmt.Fprintf(&faults, "%s has %s. ", place, cause)
		}
	}
	if faults.Len() > 0 {
		return nil, fileError{faults.String() +
			"WARNING: ACL errors detected, no change to the previously active ACL rules was performed", ofPasswords}
	}
	return profiles, nil
}

// parseRules makes a new user's profile of the rules of a line.
func (s *Store) parseRules(faults *strings.Builder, place string, words []string) *profile {
	p := newProfile(s.catalogue, s.channelsByDefault)
	rules, err := joinSelectors(words)
	if err != nil {
		fmt.Fprintf(faults, "%s: Unmatched parenthesis in selector definition. ", place)
	}
	wordsBefore, hasStray := 0, false
	for _, rule := range rules {
		if faults.Len() > maxFaultBytes {
			break
		}
		if looksLikeComment(rule) {
			fmt.Fprintf(faults, "%s: %v. ", place, errComment)
			break
		}
		switch err := p.apply(s.catalogue, rule, s.channelsByDefault); err {
		case nil:
		case errUnknownName, errDatabases, errRoles:
			fmt.Fprintf(faults, "%s: Error in applying operation '%s': %v. ", place, shownRule(rule), err)
		case errSyntax:
			if !hasStray { // the next ones are most often the rest of the same mistake
				fmt.Fprintf(faults, "%s: %v. %s has %s. ", place, err, place, s.strayWord(words, wordsBefore, rule))
			}
			hasStray = true
		default:
			fmt.Fprintf(faults, "%s: %v. ", place, err)
		}
		wordsBefore += 1 + strings.Count(rule, " ")
	}
	p.dropRepeats()
	return p
}

// newFileMode is for a new ACL file, which holds hashes of passwords.
const newFileMode = 0o600

// Save writes all users to an ACL file, in one step. It keeps the comments that the file has.
// It neither writes nor replaces a file that is too large for Load.
func (s *Store) Save(path string) error {
	s.saving.Lock()
	defer s.saving.Unlock()
	mode := fs.FileMode(newFileMode)
	if old, err := os.Stat(path); err == nil {
		mode = old.Mode().Perm()
	}
	lines := s.List()
	s.MarkRequirePass(lines)
	if i := slices.IndexFunc(lines, func(line string) bool { return len(line) > textfile.MaxLineBytes }); i >= 0 {
		return fmt.Errorf("user %.100s: %w", NameIn(lines[i]), textfile.ErrLongLine)
	}
	switch old, err := bounded.ReadFile(path, MaxFileBytes); {
	case bounded.IsTooLarge(err):
		return err
	case err == nil:
		if decoded, err := textfile.Decode(string(old)); err == nil {
			lines = s.amongComments(lines, linesOf(decoded))
		}
	}
	content := strings.Join(lines, "\n") + "\n"
	if len(content) > MaxFileBytes {
		return fmt.Errorf("%s would be %w", path, bounded.SizeError{MaxBytes: MaxFileBytes})
	}
	return vfs.ReplaceAs(vfs.OS{}, path, []byte(content), mode)
}

// NameIn returns the user's name in a line of List.
func NameIn(line string) string { return strings.SplitN(line, " ", 3)[1] }

// amongComments returns the lines of an old file with each user's line replaced by the one in list,
// and new users at the end. Without comments to keep it returns list, which is sorted.
func (s *Store) amongComments(list []string, old iter.Seq[textfile.Line]) (lines []string) {
	hasComment := false
	for line := range old {
		hasComment = hasComment || isComment(line.Trimmed())
	}
	if !hasComment {
		return list
	}
	left := make(map[string]string, len(list))
	for _, line := range list {
		left[NameIn(line)] = line
	}
	for line := range old {
		if text := line.Trimmed(); text == "" || isComment(text) {
			lines = append(lines, line.Text)
		} else if name, _, ok := s.splitLine(text); ok && left[name] != "" {
			lines = append(lines, left[name])
			delete(left, name)
		}
	}
	for _, line := range list {
		if left[NameIn(line)] != "" {
			lines = append(lines, line)
		}
	}
	return lines
}
