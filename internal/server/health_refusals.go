package server

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/internal/server/badclients"
	"github.com/cellserver/cellserver/internal/server/keycmd"
)

// This file tells package badclients of clients that cannot work, and logs the remedies. A line has no
// key and no password, and quotes all text that a client has chosen.

// maxLoggedNameBytes is more than any command's name has.
const maxLoggedNameBytes = 40

// noteRefusal counts a refusal, and logs it now and then. Only then does it call explain.
func (c *conn) noteRefusal(reason badclients.Reason, name, user string, explain func() string) {
	s := c.loop.server
	if c.console { // which shows its errors
		return
	}
	if s.refusals.Count(badclients.Refusal{Reason: reason, Command: name, User: user}, s.clock.Uptime()) {
		peer, _, _ := c.addresses()
		s.log.Warning("Refused the client addr=%s name=%.64q lib-name=%.64q user=%.64q: %s.", peer, c.name, c.libName, user, explain())
	}
}

func (c *conn) noteRefusedSelect(number []byte) {
	c.noteRefusal(badclients.Database, "select", c.user.Name(), func() string {
		remedy := fmt.Sprintf("Give it a database from 0 to %d", c.loop.server.config().Databases-1)
		if c.loop.view != nil && !c.standalone {
			remedy = "Connect it to standalone-port, or give it database 0"
		}
		return fmt.Sprintf("it cannot select database %.20q, so it may limit nobody, or count in database 0. %s", number, remedy)
	})
}

func (c *conn) noteUnknownCommand(words [][]byte) {
	if c.mustAuthenticate() { // the word may be a password, or come from a port scanner
		c.noteStrayInput("has refused an unknown command before a login")
		return
	}
	clip := func(word []byte) string { return strings.ToLower(string(word[:min(len(word), maxLoggedNameBytes)])) }
	name := clip(words[0])
	if container := c.loop.server.commands.find(words[:1]); container != nil && len(words) > 1 {
		name = container.Name + "|" + clip(words[1])
	}
	remedy := func() string {
		return cmp.Or(keycmd.Advice(words[0]), "Correct its name, or send it to a Redis. See docs/reference/redis.md")
	}
	c.noteUnknownName(name, remedy)
	c.noteRefusal(badclients.UnknownCommand, name, c.user.Name(), func() string {
		return fmt.Sprintf("the command %q is unknown, and a limiter that needs it may limit nobody. %s", name, remedy())
	})
}

func (c *conn) noteDenial(cmd *operation, denial *acl.Denial) {
	if cmd.Has(command.InCluster) && (c.loop.view == nil || c.standalone) {
		return // the client asks whether this is a cluster, and any error says no
	}
	name, reason := cmd.fullName, badclients.Permission
	if cmd.Action == command.SelectsDatabase {
		reason = badclients.Database
	}
	c.noteRefusal(reason, name, c.user.Name(), func() string {
		if denial.Reason == acl.DeniedCommand {
			return fmt.Sprintf("its user may not run %s. If it should, add +%s as docs/operate/security.md shows", name, name)
		}
		return fmt.Sprintf("its user may not run %s on a key or channel that ACL LOG names. If it should, add a pattern to the user's rules", name)
	})
}

// noteMissingLogin ignores commands without keys, since health checks send those without a password.
func (c *conn) noteMissingLogin(cmd *operation) {
	if cmd.HasKeys() || cmd.Action == command.SelectsDatabase {
		c.noteRefusal(badclients.Login, "", "", func() string { return "it sends commands without logging in. Give it a password" })
	}
}

func (c *conn) noteFailedLogin(user string) {
	remedy := "its password is wrong, or its user is off. Check both"
	switch known := c.loop.server.acl.User(user); {
	case known == nil: // the name may be a password
		user, remedy = "", "its user does not exist. ACL LOG has the name"
	case known.NeedsNoPassword():
		remedy = "it sends a password, and the server has none. Remove the client's, or give the server the same"
	}
	c.noteLoginFailure(user, remedy)
	c.noteRefusal(badclients.Login, "auth", user, func() string { return remedy })
}
