package rediscli

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"strconv"
	"strings"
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
	case o.expectsRedirects && r.kind == errorReply && (strings.HasPrefix(r.text, "MOVED ") || strings.HasPrefix(r.text, "ASK ")):
		fmt.Fprintln(stderr, "redis-cli: this redis-cli follows no redirect, so use the standalone-port:", r.text)
		return 1
	case r.kind == errorReply && o.failOnError:
		fmt.Fprintln(stderr, r.text)
		return 1
	case o.commandIs(reportCommands...):
		fmt.Fprint(stdout, r.raw())
	default:
		fmt.Fprintln(stdout, o.format(r))
	}
	return 0
}

// send logs in and selects the database, as far as the server agrees, and then sends the command.
func send(c *connection, o *options, stderr io.Writer) (reply, error) {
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
		if r.kind == errorReply {
			fmt.Fprintf(stderr, "%s failed: %s\n", s.name, r.text)
			if o.db != 0 && !o.commandIs("ping") {
				return r, errors.New("the command was not sent, because it would run in database 0")
			}
			break
		}
	}
	return c.do(o.command)
}
