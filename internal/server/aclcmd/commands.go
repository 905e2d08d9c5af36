package aclcmd

import (
	"time"

	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/resp"
)

const (
	errNoACLFile   = "ERR This Redis instance is not configured to use an ACL file. You may want to specify users via the ACL SETUSER command and then issue a CONFIG REWRITE (assuming you have a Redis configuration file set) in order to store users in the Redis configuration."
	errGenPassBits = "ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096"
)

// aclLogDefault is how many entries ACL LOG returns by default.
const aclLogDefault = 10

func writeBulks(w *resp.Writer, texts []string) {
	w.Array(len(texts))
	for _, text := range texts {
		w.BulkString(text)
	}
}

func aclUsers(c Call, _ [][]byte, w *resp.Writer) { writeBulks(w, c.Users.Store.Names()) }

func aclList(c Call, _ [][]byte, w *resp.Writer) { writeBulks(w, c.Users.Store.List()) }

func aclCat(c Call, args [][]byte, w *resp.Writer) {
	switch len(args) {
	case 2:
		writeBulks(w, acl.Categories)
	case 3:
		names, known := c.Users.Store.Catalogue().In(string(args[2]))
		if !known {
			w.Error("ERR Unknown category '" + string(args[2]) + "'")
			return
		}
		writeBulks(w, names)
	default:
		w.Error(resp.UnknownSubcommandOrArity("acl", args[1]))
	}
}

func aclSetUser(c Call, args [][]byte, w *resp.Writer) {
	var rules []string
	for _, rule := range args[3:] {
		rules = append(rules, string(rule))
	}
	name := string(args[2])
	if err := c.change(func(users *acl.Store) error { return users.SetUser(name, rules) }); err != nil {
		w.Error("ERR " + c.Users.Store.HidePasswords(err, rules).Error())
		return
	}
	c.Caller.EndSubscriptions(c.Users.Store.User(name))
	w.OK()
}

func aclDelUser(c Call, args [][]byte, w *resp.Writer) {
	var names []string
	for _, name := range args[2:] {
		names = append(names, string(name))
	}
	var deleted []*acl.User
	err := c.change(func(users *acl.Store) (err error) {
		deleted, err = users.Delete(names)
		return err
	})
	if err != nil {
		w.Error("ERR " + err.Error())
		return
	}
	c.Caller.Disconnect(deleted)
	w.Int(int64(len(deleted)))
}

func aclGetUser(c Call, args [][]byte, w *resp.Writer) {
	user := c.Users.Store.User(string(args[2]))
	if user == nil {
		w.Null()
		return
	}
	d := c.Users.Store.Describe(user)
	w.Map(6)
	w.BulkString("flags")
	w.Set(len(d.Flags))
	for _, flag := range d.Flags {
		w.BulkString(flag)
	}
	w.BulkString("passwords")
	writeBulks(w, d.Passwords)
	writePermissions(w, d.Permissions)
	w.BulkString("selectors")
	w.Array(len(d.Selectors))
	for _, selector := range d.Selectors {
		w.Map(3)
		writePermissions(w, selector)
	}
}

// writePermissions writes permissions as three entries of a map.
func writePermissions(w *resp.Writer, p acl.Permissions) {
	for _, text := range []string{"commands", p.Commands, "keys", p.Keys, "channels", p.Channels} {
		w.BulkString(text)
	}
}

func aclGenPass(c Call, args [][]byte, w *resp.Writer) {
	bits := int64(acl.DefaultPasswordBits)
	if len(args) > 3 {
		w.Error(resp.UnknownSubcommandOrArity("acl", args[1]))
		return
	}
	if len(args) == 3 {
		wanted, ok := resp.ParseRedisInt(args[2])
		if !ok {
			w.Error(argv.ErrNotInteger.Error())
			return
		}
		if wanted < 1 || wanted > acl.MaxPasswordBits {
			w.Error(errGenPassBits)
			return
		}
		bits = wanted
	}
	w.BulkString(acl.GeneratePassword(int(bits)))
}

func aclLoad(c Call, _ [][]byte, w *resp.Writer) {
	if c.Config.ACLFile == "" {
		w.Error(errNoACLFile)
		return
	}
	var replaced []*acl.User
	err := c.change(func(users *acl.Store) (err error) {
		replaced, err = users.Load(c.Config.Path(c.Config.ACLFile))
		return err
	})
	if err != nil {
		w.Error("ERR " + err.Error())
		return
	}
	c.Users.warnOfUsers(c.Config)
	c.Caller.Disconnect(replaced)
	c.Caller.EndSubscriptions(c.Users.Store.Default()) // the default user keeps its connections
	w.OK()
}

func aclSave(c Call, _ [][]byte, w *resp.Writer) {
	if c.Config.ACLFile == "" {
		w.Error(errNoACLFile)
		return
	}
	if err := c.Users.Store.Save(c.Config.Path(c.Config.ACLFile)); err != nil {
		c.Users.Log.Warning("Can't save the ACLs: %v", err)
		w.Error("ERR There was an error trying to save the ACLs. Please check the server logs for more information")
		return
	}
	w.OK()
}

// aclLog answers ACL LOG [count | RESET].
func aclLog(c Call, args [][]byte, w *resp.Writer) {
	count := int64(aclLogDefault)
	switch {
	case len(args) > 3:
		w.Error(resp.UnknownSubcommandOrArity("acl", args[1]))
		return
	case len(args) == 3 && argv.Is(args[2], "RESET"):
		c.Users.Store.Log.Reset()
		w.OK()
		return
	case len(args) == 3:
		wanted, ok := resp.ParseRedisInt(args[2])
		if !ok {
			w.Error(argv.ErrNotInteger.Error())
			return
		}
		count = max(0, wanted)
	}
	entries := c.Users.Store.Log.Latest(int(count))
	w.Array(len(entries))
	for _, entry := range entries {
		w.Map(7)
		w.BulkString("count")
		w.Int(int64(entry.Count))
		for _, text := range []string{"reason", entry.Reason.String(), "context", entry.Context.String(),
			"object", entry.Object, "username", entry.Username} {
			w.BulkString(text)
		}
		w.BulkString("age-seconds")
		w.Double(ageSeconds(c.NowNanos - entry.LastNanos))
		w.BulkString("client-info")
		w.BulkString(entry.ClientInfo)
	}
}

// ageSeconds returns an age in whole milliseconds, as Redis measures it. An entry from another loop may be newer than now.
func ageSeconds(nanos int64) float64 {
	return float64(max(0, nanos)/int64(time.Millisecond)) / 1000
}
