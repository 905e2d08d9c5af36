package config

// A Login is what a server logs in with at its master and at the other nodes of its cluster.
type Login struct {
	User     string // "": the default user
	Password string // "": the server does not log in
	// IsOwn says that the password is this server's own. Nobody has said that the other server has one,
	// so a server without a password is no fault.
	IsOwn bool
}

// PeerLogin returns masteruser and masterauth or, without masterauth, the default user and requirepass.
// It is derived for each connection and never stored, so it follows CONFIG SET, and CONFIG REWRITE does not write it.
func (c *Config) PeerLogin() Login {
	if c.MasterAuth != "" {
		return Login{User: c.MasterUser, Password: c.MasterAuth}
	}
	return Login{Password: c.RequirePass, IsOwn: true}
}
