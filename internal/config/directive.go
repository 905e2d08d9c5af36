package config

// A directive is a row of the table.
type directive struct {
	name   string
	alias  string // an older name, which CONFIG GET shows too
	later  string // a name in later versions, which CONFIG GET shows only when asked for exactly that name
	kind   kind
	value  string                    // the default
	field  func(c *Config) any       // points to the field that it fills; nil: it has no effect
	when   changing                  // whether CONFIG SET may change it
	help   string                    // for --help, which lists the directives that have it
	usual  string                    // for --help, where the default depends on other directives
	note   func(value string) string // for the log, where the value is accepted but not obeyed; empty: obeyed
	hidden bool                      // shown only when asked for by name, and not documented
	secret bool                      // the value is a password, or the name that belongs to one

	// givenMatters says that giving the table's value differs from giving none, as where a container
	// has another default.
	givenMatters bool

	// A directive without a field either cannot concern a rate limiter, or is one of these two.
	missing bool   // it may concern the operator of one, and is not implemented
	promise string // what holds instead of what any value but the table's would promise
}

// changing says whether CONFIG SET may change a directive.
type changing int

const (
	anytime   changing = iota
	atStart            // never
	protected          // where enable-protected-configs allows it
)

// get returns a directive's value as CONFIG GET shows it.
func (d *directive) get(c *Config) string {
	if d.field != nil {
		return textOf(d.field(c))
	}
	if text, set := c.inert[d.name]; set {
		return text
	}
	return d.value
}

// set gives a directive the value that the words say. For a value whose promise cellserver does not keep, the error is a
// *promiseError.
func (d *directive) set(c *Config, words []string) error {
	text, err := d.kind.parse(d.get(c), words)
	if err != nil {
		return err
	}
	if d.field != nil {
		assign(d.field(c), text)
		return nil
	}
	if d.promise != "" && text != d.value {
		return &promiseError{d, text}
	}
	if c.inert == nil {
		c.inert = make(map[string]string)
	}
	c.inert[d.name] = text
	return nil
}

// staysInForeground notes daemonize yes.
func staysInForeground(value string) string {
	if value == "no" {
		return ""
	}
	return "daemonize yes: cellserver stays in the foreground; run it under a supervisor or with the shell's &"
}

// A promiseError reports a value that promises what cellserver does not do.
type promiseError struct {
	directive *directive
	text      string // the value
}

func (e *promiseError) Error() string { return "not implemented: " + e.directive.promise }
