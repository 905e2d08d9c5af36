package rediscli

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/resp"
)

const usage = `This redis-cli sends one command, for health checks. In a Compose file, use this line:

    test: ["CMD", "redis-cli", "ping"]

These options may come first: -h HOST, -p PORT, -s SOCKET, -u URL, -a PASSWORD, --pass PASSWORD,
--user NAME, -n DB, -t SECONDS, -e, -c, --raw, --no-raw, --csv, --no-auth-warning, --tls, --cacert FILE,
--cacertdir FOLDER, --cert FILE, --key FILE, --sni NAME and --insecure. REDISCLI_AUTH may hold the
password. For anything else, run redis-cli from Redis's image.`

// defaultTimeout is that of Docker's health checks, so that a check's own timeout usually decides.
const defaultTimeout = 30 * time.Second

type options struct {
	host, port, socket string
	user               string
	password           *string // nil: none, since an empty one is sent
	db                 int
	timeout            time.Duration // 0: none
	tls                tlsOptions

	format func(resp.Reply) string

	failOnError, warnOfPassword, expectsRedirects bool

	command []string
}

// parse reads a command line. Later options override earlier ones, also the parts of a URL.
func parse(args []string) (*options, error) {
	o := &options{timeout: defaultTimeout, format: raw}
	flags := flag.NewFlagSet("", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.StringVar(&o.host, "h", "127.0.0.1", "")
	flags.StringVar(&o.port, "p", "6379", "")
	flags.StringVar(&o.socket, "s", "", "")
	var urlErr error // kept from package flag, which would print the URL with its password
	flags.Func("u", "", func(text string) error { urlErr = cmp.Or(urlErr, o.setURL(text)); return nil })
	flags.StringVar(&o.user, "user", "", "")
	for _, name := range []string{"a", "pass"} {
		flags.Func(name, "", func(text string) error { o.password = &text; return nil })
	}
	flags.IntVar(&o.db, "n", 0, "")
	flags.Func("t", "", o.setTimeout)
	flags.BoolVar(&o.failOnError, "e", false, "")
	flags.BoolVar(&o.expectsRedirects, "c", false, "")
	for name, format := range map[string]func(resp.Reply) string{"raw": raw, "no-raw": formatted, "csv": csv} {
		flags.BoolFunc(name, "", func(string) error { o.format = format; return nil })
	}
	quiet := flags.Bool("no-auth-warning", false, "")
	o.tls.addFlags(flags)
	if err := flags.Parse(args); err != nil || urlErr != nil {
		return nil, cmp.Or(err, urlErr)
	}

	o.warnOfPassword = o.password != nil && !*quiet
	if password, isSet := os.LookupEnv("REDISCLI_AUTH"); isSet && o.password == nil {
		o.password = &password
	}
	o.command = flags.Args()
	switch {
	case len(o.command) == 0 && len(args) > 0 && strings.EqualFold(args[len(args)-1], "ping"):
		return nil, errors.New("the last option took ping for its value, perhaps because a variable is empty")
	case len(o.command) == 0:
		return nil, errors.New("there is no command")
	case o.commandIs("monitor", "subscribe", "psubscribe", "ssubscribe", "sync", "psync"):
		return nil, errors.New("the command has more than one reply")
	}
	return o, nil
}

// commandIs reports whether the command begins with one of the names, such as "cluster info".
func (o *options) commandIs(names ...string) bool {
	line := strings.ToLower(strings.Join(o.command, " ")) + " "
	return slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(line, name+" ") })
}

func (o *options) setTimeout(seconds string) (err error) {
	o.timeout, err = time.ParseDuration(seconds + "s")
	if err != nil || o.timeout < 0 {
		return errors.New("want a number of seconds")
	}
	return nil
}

// setURL reads a URL as redis-cli does, for which a lone word before the @ is the password.
func (o *options) setURL(text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "redis" && u.Scheme != "rediss" || u.Opaque != "" {
		return errors.New("-u takes redis://[[user:]password@]host[:port][/db] or rediss://, with special characters percent-encoded")
	}
	o.tls.enabled = o.tls.enabled || u.Scheme == "rediss"
	o.host, o.port = cmp.Or(u.Hostname(), o.host), cmp.Or(u.Port(), o.port)
	if password, hasBoth := u.User.Password(); hasBoth {
		o.user, o.password = u.User.Username(), &password
	} else if u.User != nil {
		o.password = new(u.User.Username())
	}
	if db := strings.TrimPrefix(u.Path, "/"); db != "" {
		o.db, err = strconv.Atoi(db)
	}
	if err != nil {
		return fmt.Errorf("the database in -u: %w", errors.Unwrap(err))
	}
	return nil
}
