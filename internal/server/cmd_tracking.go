package server

import (
	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/resp"
)

// This file keeps clients from caching. Limits change with time alone, so the server sends no invalidations, and a
// cached value would stay for ever. Some clients turn tracking on whenever they connect, so that is accepted, and the
// reads that Redis would track are refused. An invalidation after each read would be no safer: it can overtake a client
// that is still storing the reply.

const (
	errTrackedRead = argv.ReplyError("ERR cellserver does not support client-side caching, because it sends no invalidations: " +
		"read without the cache, or turn CLIENT TRACKING off")
	// With BCAST, a client may cache what it reads on other connections, which the server cannot tell.
	errBroadcast = argv.ReplyError("ERR cellserver does not support client-side caching with BCAST, because it sends no invalidations")
)

// tracking is what CLIENT TRACKING has set for a connection.
type tracking struct {
	on, optIn, optOut, noLoop bool
	caching                   bool // CLIENT CACHING applies to the next command, or transaction
	redirect                  int64
}

// mayCache reports whether the client may cache the reply to a read that it sends now.
func (t *tracking) mayCache() bool {
	switch {
	case t.optIn:
		return t.caching
	case t.optOut:
		return !t.caching
	}
	return t.on
}

// checkTracking refuses a read of keys whose reply the client may cache. Decisions write, so no client caches them.
func checkTracking(_ *loop, c *conn, cmd *operation, words [][]byte, _ way) error {
	if !c.tracking.mayCache() || !cmd.Has(command.ReadOnly) {
		return nil
	}
	if first, end, _ := cmd.KeyIndexes(words); first < end {
		return errTrackedRead
	}
	return nil
}

// endCaching resets what CLIENT CACHING has set, once a command has been judged. A CLIENT subcommand does not count,
// and a transaction counts when it ends.
func (c *conn) endCaching(cmd *operation) {
	if !c.tracking.caching || cmd == nil {
		return
	}
	c.tracking.caching = cmd.Has(command.KeepsCaching) || c.multi != nil
}

// trackingOptions are the options of CLIENT TRACKING.
type trackingOptions struct {
	tracking
	broadcast, hasPrefix bool
}

// clientTracking answers CLIENT TRACKING ON|OFF [REDIRECT id] [PREFIX p...] [BCAST] [OPTIN] [OPTOUT] [NOLOOP].
func clientTracking(l *loop, c *conn, args [][]byte, w *resp.Writer) {
	on, ok := argv.ParseOnOff(args[2])
	if !ok {
		w.Error(argv.ErrSyntax.Error())
		return
	}
	t, err := parseTracking(l, args[3:])
	t.on = on
	if err == nil {
		err = t.validate(&c.tracking)
	}
	if err != nil {
		w.Error(err.Error())
		return
	}
	c.tracking = tracking{}
	if on {
		c.tracking = t.tracking
	}
	w.OK()
}

func parseTracking(l *loop, options [][]byte) (t trackingOptions, err error) {
	for i := 0; i < len(options); i++ {
		hasValue := i+1 < len(options)
		switch {
		case argv.Is(options[i], "BCAST"):
			t.broadcast = true
		case argv.Is(options[i], "OPTIN"):
			t.optIn = true
		case argv.Is(options[i], "OPTOUT"):
			t.optOut = true
		case argv.Is(options[i], "NOLOOP"):
			t.noLoop = true
		case argv.Is(options[i], "PREFIX") && hasValue:
			i++
			t.hasPrefix = true
		case argv.Is(options[i], "REDIRECT") && hasValue:
			i++
			id, ok := resp.ParseRedisInt(options[i])
			switch {
			case !ok:
				return t, argv.ErrNotInteger
			case t.redirect != 0:
				return t, argv.ReplyError("ERR A client can only redirect to a single other client")
			case !l.server.clientIDs.has(id):
				return t, argv.ReplyError("ERR The client ID you want redirect to does not exist")
			}
			t.redirect = id
		default:
			return t, argv.ErrSyntax
		}
	}
	return t, nil
}

// validate checks a setting against the one that it is to replace.
func (t *trackingOptions) validate(before *tracking) error {
	switch {
	case !t.on:
		return nil
	case t.hasPrefix && !t.broadcast:
		return argv.ReplyError("ERR PREFIX option requires BCAST mode to be enabled")
	case before.on && t.broadcast:
		return argv.ReplyError("ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling it with a different mode.")
	case t.broadcast && (t.optIn || t.optOut):
		return argv.ReplyError("ERR OPTIN and OPTOUT are not compatible with BCAST")
	case t.optIn && t.optOut:
		return argv.ReplyError("ERR You can't specify both OPTIN mode and OPTOUT mode")
	case t.optIn && before.optOut || t.optOut && before.optIn:
		return argv.ReplyError("ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it with a different mode.")
	case t.broadcast:
		return errBroadcast
	}
	return nil
}

// clientCaching answers CLIENT CACHING YES|NO, which applies to the next command that is not a CLIENT subcommand.
func clientCaching(_ *loop, c *conn, args [][]byte, w *resp.Writer) {
	yes, no := argv.Is(args[2], "YES"), argv.Is(args[2], "NO")
	switch t := &c.tracking; {
	case !t.on:
		w.Error("ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled")
	case yes && !t.optIn:
		w.Error("ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.")
	case no && !t.optOut:
		w.Error("ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.")
	case yes || no:
		t.caching = true
		w.OK()
	default:
		w.Error(argv.ErrSyntax.Error())
	}
}

func clientTrackingInfo(_ *loop, c *conn, _ [][]byte, w *resp.Writer) {
	flags := []string{"off"}
	if t := c.tracking; t.on {
		flags = []string{"on"}
		for _, option := range []struct {
			set  bool
			name string
		}{
			{t.optIn, "optin"}, {t.optIn && t.caching, "caching-yes"},
			{t.optOut, "optout"}, {t.optOut && t.caching, "caching-no"},
			{t.noLoop, "noloop"},
		} {
			if option.set {
				flags = append(flags, option.name)
			}
		}
	}
	w.Map(3)
	w.BulkString("flags")
	w.Set(len(flags))
	for _, flag := range flags {
		w.BulkString(flag)
	}
	w.BulkString("redirect")
	w.Int(c.redirect())
	w.BulkString("prefixes")
	w.Array(0)
}

func clientGetRedir(_ *loop, c *conn, _ [][]byte, w *resp.Writer) { w.Int(c.redirect()) }
