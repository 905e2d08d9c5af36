package server

import (
	"slices"
	"strings"

	"github.com/cellserver/cellserver/resp"
	"github.com/cellserver/cellserver/server/internal/argv"
)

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
	switch {
	case !on:
		c.setTracking(tracking{})
	case c.tracking.broadcast:
		t.prefixes = append(c.tracking.prefixes, t.prefixes...)
		c.setTracking(t)
	default:
		c.setTracking(t)
	}
	w.OK()
}

func parseTracking(l *loop, options [][]byte) (t tracking, err error) {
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
			t.prefixes = append(t.prefixes, string(options[i]))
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
func (t *tracking) validate(before *tracking) error {
	switch {
	case !t.on:
		return nil
	case len(t.prefixes) > 0 && !t.broadcast:
		return argv.ReplyError("ERR PREFIX option requires BCAST mode to be enabled")
	case before.on && before.broadcast != t.broadcast:
		return argv.ReplyError("ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling it with a different mode.")
	case t.broadcast && (t.optIn || t.optOut):
		return argv.ReplyError("ERR OPTIN and OPTOUT are not compatible with BCAST")
	case t.optIn && t.optOut:
		return argv.ReplyError("ERR You can't specify both OPTIN mode and OPTOUT mode")
	case t.optIn && before.optOut || t.optOut && before.optIn:
		return argv.ReplyError("ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it with a different mode.")
	}
	for i, prefix := range t.prefixes {
		if other, found := overlapping(prefix, before.prefixes); found {
			return argv.ReplyError("ERR Prefix '" + prefix + "' overlaps with an existing prefix '" + other + "'. Prefixes for a single client must not overlap.")
		}
		if other, found := overlapping(prefix, t.prefixes[i+1:]); found {
			return argv.ReplyError("ERR Prefix '" + prefix + "' overlaps with another provided prefix '" + other + "'. Prefixes for a single client must not overlap.")
		}
	}
	return nil
}

func overlapping(prefix string, others []string) (other string, found bool) {
	i := slices.IndexFunc(others, func(other string) bool {
		return strings.HasPrefix(prefix, other) || strings.HasPrefix(other, prefix)
	})
	if i < 0 {
		return "", false
	}
	return others[i], true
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
			{t.broadcast, "bcast"},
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
	w.Array(len(c.tracking.prefixes))
	for _, prefix := range c.tracking.prefixes {
		w.BulkString(prefix)
	}
}

func clientGetRedir(_ *loop, c *conn, _ [][]byte, w *resp.Writer) { w.Int(c.redirect()) }
