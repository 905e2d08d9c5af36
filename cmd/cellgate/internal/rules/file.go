package rules

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/cellserver/cellserver/internal/sys/textfile"
)

// MaxFileBytes is the size of the largest rule file: room for some 60,000 rules.
const MaxFileBytes = 8 << 20

// maxYAMLEntries is how many keys and list elements a file may have. The YAML parser has no such bound, and
// takes about 200 bytes for each key and each value. The largest file of short rules has about 700,000.
const maxYAMLEntries = 1_000_000

// These bound what aliases can make of a file.
const (
	maxExpandedBytes = 64 << 20
	bytesPerNode     = 32 // what a node counts besides its text
	maxNesting       = 200
)

// A File is the rules of one file or xDS resource.
type File struct {
	name     string
	position string // of the domain
	domain   string
	nodes    []*node
	check    *CheckSection
	hashings hashings
	warnings []string

	// Estimates of the memory that the rules take, and that parsing them took besides.
	keptBytes, parseBytes int64
}

// Parse reads a rule file. Its error has a line "name:line: cause" for each fault.
func Parse(name string, content []byte) (*File, error) {
	if len(content) > MaxFileBytes {
		return nil, fmt.Errorf("%s: the file is larger than %d MiB", name, MaxFileBytes>>20)
	}
	decoded, err := textfile.Decode(string(content))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	text := []byte(decoded)
	if countEntries(text) > maxYAMLEntries {
		return nil, fmt.Errorf("%s: the file has more than the maximum of %d keys and list elements", name, maxYAMLEntries)
	}
	text = markDocumentStart(text)
	var root *yaml.Node
	for decoder := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var document yaml.Node
		switch err := decoder.Decode(&document); {
		case err == io.EOF && root == nil:
			return nil, fmt.Errorf("%s:1: the file is empty; it needs a domain", name)
		case err == io.EOF:
			return fromNode(name, root)
		case err != nil:
			return nil, syntaxError(name, text, err)
		case len(document.Content) == 0 || isNull(document.Content[0]):
		case root != nil:
			return nil, fmt.Errorf("%s:%d: a second YAML document begins; give each a file of its own", name, document.Line)
		default:
			root = document.Content[0]
		}
	}
}

// countEntries counts a text's keys and list elements by the punctuation that each of them needs, without
// parsing it. Punctuation in comments and quotes counts too, so the parser makes only a few
// nodes for each entry that was counted.
func countEntries(text []byte) (entries int) {
	isOpen := false // an entry has been counted, and has had no colon yet
	for i, b := range text {
		standsAlone := i+1 == len(text) || text[i+1] <= ' ' || text[i+1] > '~'
		switch {
		case b == ',', b == '[', b == '{', standsAlone && (b == '-' || b == '?'):
			entries, isOpen = entries+1, true
		case b == ':' && standsAlone && isOpen:
			isOpen = false
		case b == ':' && standsAlone:
			entries++
		}
	}
	return entries
}

// bracketStart matches the start of a document that is all in brackets, as JSON is. Its group is what
// comes before that line.
var bracketStart = regexp.MustCompile(`\A((?:[ \t]*(?:#[^\r\n]*)?\r?\n)*) *[\[{]`)

// markDocumentStart puts --- before such a document, on the same line. Otherwise the parser keeps all its
// tokens, in case that a colon follows and makes it a key, and takes four times the memory.
func markDocumentStart(text []byte) []byte {
	match := bracketStart.FindSubmatch(text)
	if match == nil {
		return text
	}
	return slices.Concat(match[1], []byte("--- "), text[len(match[1]):])
}

func syntaxError(name string, text []byte, err error) error {
	load, ok := errors.AsType[*yaml.LoadError](err)
	if !ok {
		return fmt.Errorf("%s: not valid YAML: %w", name, err)
	}
	line, cause := load.Mark.Line, load.Message
	if line == 0 { // a faulty byte is known by its offset
		line = 1 + bytes.Count(text[:min(load.Mark.Index, len(text))], []byte("\n"))
	}
	if began := load.ContextMark.Line; began != 0 && began != line {
		cause += fmt.Sprintf(" (%s that begins on line %d)", load.ContextMsg, began)
	}
	return fmt.Errorf("%s:%d: not valid YAML: %s%s", name, line, cause, unseen(text, line))
}

// unseen names a likely cause of a syntax error that an editor does not show: a tab in the
// indentation of the faulty line, or an invisible character or a stray byte in it or before it.
func unseen(text []byte, faulty int) string {
	number := 0
	for line := range strings.Lines(string(text)) {
		code, _, _ := strings.Cut(strings.TrimRight(line, "\r\n"), "#")
		if number++; number == faulty && strings.HasPrefix(strings.TrimLeft(code, " "), "\t") {
			return "; indent with spaces, not tabs"
		}
		// YAML refuses a stray byte in a comment too.
		if cause := cmp.Or(textfile.Invisible(code), textfile.StrayByte(line)); cause != "" && number <= faulty {
			return fmt.Sprintf("; line %d has %s", number, cause)
		}
	}
	return ""
}

// FromValue is like Parse for a file that is given as maps, slices, strings, numbers and booleans.
func FromValue(name string, value any) (*File, error) { return fromNode(name, toNode(value)) }

func toNode(value any) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode}
	switch value := value.(type) {
	case map[string]any:
		n.Kind = yaml.MappingNode
		for _, key := range slices.Sorted(maps.Keys(value)) {
			n.Content = append(n.Content, toNode(key), toNode(value[key]))
		}
	case []any:
		n.Kind = yaml.SequenceNode
		for _, element := range value {
			n.Content = append(n.Content, toNode(element))
		}
	case nil:
		n.Tag = "!!null"
	case string:
		n.Tag, n.Value, n.Style = "!!str", value, yaml.DoubleQuotedStyle
	case float64:
		n.Value = strconv.FormatFloat(value, 'f', -1, 64)
	default:
		n.Value = fmt.Sprint(value)
	}
	return n
}

func fromNode(name string, root *yaml.Node) (*File, error) {
	r := &reader{file: name, repeats: newRepeats(), hashings: hashings{}}
	f := &File{name: name, position: position(name, root.Line)}
	if budget := maxExpandedBytes; !r.fits(root, 0, &budget) {
		return nil, r.faults[0]
	}
	f.parseBytes = r.noteAliases(root, false)
	var descriptors, check, metadata *yaml.Node
	r.read(root, "the file", schema{
		"domain": &f.domain, "descriptors": &descriptors, "check": &check,
		"name": new(string), "metadata": &metadata, // a label, and a place for anchors
	}, standardKeys...)
	if f.domain == "" && len(r.faults) == 0 {
		r.fail(root, "the file has no domain")
	}
	if metadata != nil && metadata.Kind == yaml.MappingNode {
		if _, extension := r.metadata(metadata, false); extension != nil {
			r.fail(extension, "metadata.cellserver belongs to a descriptor, beside its rate_limit")
		}
	}
	f.nodes = r.descriptors(descriptors, f.domain, nil)
	if check != nil {
		f.check = r.check(check)
	}
	if len(r.faults) > 0 {
		return nil, errors.Join(r.faults...)
	}
	f.hashings, f.warnings, f.keptBytes = r.hashings, r.warnings, r.keptBytes
	return f, nil
}

// fits reports whether n, with its aliases expanded, stays within the budget of bytes and within
// maxNesting, which an alias inside its own anchor does not. It visits no more than that allows.
func (r *reader) fits(n *yaml.Node, depth int, budget *int) bool {
	target := resolve(n)
	switch *budget -= bytesPerNode + len(target.Value); {
	case *budget < 0:
		r.fail(n, "the file has too many keys and values: with any aliases expanded, and %d bytes counted "+
			"for each besides its text, they exceed %d MiB", bytesPerNode, maxExpandedBytes>>20)
		return false
	case depth > maxNesting:
		r.fail(n, "the YAML is nested more than %d deep", maxNesting)
		return false
	}
	for _, child := range target.Content {
		if !r.fits(child, depth+1, budget) {
			return false
		}
	}
	return true
}
