package aclcmd

import (
	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/logging"
	"github.com/cellserver/cellserver/resp"
)

// Users holds the users of a server, and the log that gets warnings about them.
type Users struct {
	Store *acl.Store
	Log   *logging.Logger
}

// A Caller closes the connections that a change of users affects. Its own is closed after the reply.
type Caller interface {
	// Disconnect closes the connections of users that were deleted or replaced.
	Disconnect(users []*acl.User)
	// EndSubscriptions closes those connections of a user whose subscriptions it may no longer have.
	EndSubscriptions(user *acl.User)
}

// A Call is what one command runs with.
type Call struct {
	Users    *Users
	Config   *config.Config
	NowNanos int64 // the store's clock
	Caller   Caller
	// Vet, if set, tries a change of the users on a copy, and returns why it must not be made.
	Vet func(change func(trial *acl.Store) error) error
}

// change makes a change of the users unless Vet objects. Only the last call of apply is the real one.
func (c Call) change(apply func(users *acl.Store) error) error {
	if c.Vet != nil {
		if err := c.Vet(apply); err != nil {
			return err
		}
	}
	return apply(c.Users.Store)
}

// A Handler appends exactly one reply.
type Handler func(c Call, args [][]byte, w *resp.Writer)

// Handlers are the functions of the commands, by full name.
var Handlers = map[string]Handler{
	"acl|cat":     aclCat,
	"acl|deluser": aclDelUser,
	"acl|genpass": aclGenPass,
	"acl|getuser": aclGetUser,
	"acl|list":    aclList,
	"acl|load":    aclLoad,
	"acl|log":     aclLog,
	"acl|save":    aclSave,
	"acl|setuser": aclSetUser,
	"acl|users":   aclUsers,
}
