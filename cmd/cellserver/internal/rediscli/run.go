package rediscli

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/resp"
)

// Run runs redis-cli with the arguments, and returns its exit code.
func Run(args []string, stdout, stderr io.Writer) int {
	o, err := parse(args)
	if errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(stdout, usage)
		return 0
	} else if err != nil {
		fmt.Fprintf(stderr, "redis-cli: %v\n%s\n", err, usage)
		return 1
	}
	if o.warnOfPassword {
		fmt.Fprintln(stderr, "Warning: Using a password with '-a' or '-u' option on the command line interface may not be safe.")
	}
	c, err := dial(o)
	if err != nil {
		_, address := o.address()
		fmt.Fprintf(stderr, "Could not connect to Redis at %s: %s\n", address, reason(err))
		return 1
	}
	defer c.Close()
	r, err := send(c, o, stderr)
	switch {
	case errors.Is(err, io.EOF) && o.commandIs("shutdown"): // which has no reply
	case err != nil:
		fmt.Fprintln(stderr, "Error:", reason(err))
		return 1
	case o.expectsRedirects && r.Kind == resp.ErrorReply && (strings.HasPrefix(r.Text, "MOVED ") || strings.HasPrefix(r.Text, "ASK ")):
		fmt.Fprintln(stderr, "redis-cli: this redis-cli follows no redirect, so use the standalone-port:", r.Text)
		return 1
	case r.Kind == resp.ErrorReply && o.failOnError:
		fmt.Fprintln(stderr, r.Text)
		return 1
	case o.commandIs(reportCommands...):
		fmt.Fprint(stdout, raw(r))
	default:
		fmt.Fprintln(stdout, o.format(r))
	}
	return 0
}

// send logs in and selects the database, as far as the server agrees, and then sends the command.
func send(c *connection, o *options, stderr io.Writer) (resp.Reply, error) {
	type step struct {
		name  string
		words []string
	}
	var handshake []step
	switch {
	case o.password != nil && o.user != "":
		handshake = append(handshake, step{"AUTH", []string{"AUTH", o.user, *o.password}})
	case o.password != nil:
		handshake = append(handshake, step{"AUTH", []string{"AUTH", *o.password}})
	}
	if db := strconv.Itoa(o.db); o.db != 0 {
		handshake = append(handshake, step{"SELECT " + db, []string{"SELECT", db}})
	}
	for _, s := range handshake {
		r, err := c.do(s.words)
		if err != nil {
			return r, err
		}
		if r.Kind == resp.ErrorReply {
			fmt.Fprintf(stderr, "%s failed: %s\n", s.name, r.Text)
			if o.db != 0 && !o.commandIs("ping") {
				return r, errors.New("the command was not sent, because it would run in database 0")
			}
			break
		}
	}
	return c.do(o.command)
}
