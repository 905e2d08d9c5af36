package container

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/cellserver/cellserver/internal/config"
)

// endpointFile tells the health check, which does not see the container's command, where the server
// listens. /dev/shm is the container's own, and can be written even if its root is read-only.
const endpointFile = "/dev/shm/cellserver.json"

// An endpoint has the settings that a ping needs. It holds no secret.
type endpoint struct {
	File, Dir, UnixSocket string
	Bind                  []string
	Port, TLSPort         int
	TLS                   config.TLSOptions
}

// RecordEndpoint notes for RunningConfig where the server listens.
func RecordEndpoint(c *config.Config) error {
	content, err := json.Marshal(endpoint{c.File, c.Dir, c.UnixSocket, c.Bind, c.Port, c.TLSPort, c.TLS})
	if err != nil {
		return err
	}
	_ = os.Remove(refusalFile) // there usually is none
	return os.WriteFile(endpointFile, content, 0o600)
}

// RunningConfig returns the settings with which to ping the container's server. If no server has
// recorded its endpoint, they are those of the default file.
func RunningConfig() (config.Config, error) {
	c := config.Default()
	content, err := os.ReadFile(endpointFile)
	if errors.Is(err, fs.ErrNotExist) {
		err = c.Load([]string{defaultFile}, nil)
		return c, err
	}
	var e endpoint
	if err == nil {
		err = json.Unmarshal(content, &e)
	}
	if err != nil {
		return c, err
	}
	// The file only adds its password, so an edit that has broken it does not fail the check.
	if file := config.Default(); file.Load([]string{e.File}, nil) == nil {
		c.RequirePass = file.RequirePass
	}
	c.Dir, c.UnixSocket, c.Bind, c.Port, c.TLSPort, c.TLS = e.Dir, e.UnixSocket, e.Bind, e.Port, e.TLSPort, e.TLS
	return c, nil
}

// refusalFile is as old as the server's last refusal of the health check's password.
const refusalFile = "/dev/shm/cellserver.refused"

// RecordRefusal notes that the server has refused the health check's password.
func RecordRefusal() {
	_ = os.WriteFile(refusalFile, []byte("\n"), 0o600) // otherwise the next check tries the password again
}

// WasRefusedLately reports whether the health check should do without its password. The server would take
// a refused login every few seconds for an application that gets no decisions.
func WasRefusedLately() bool {
	file, err := os.Stat(refusalFile)
	return err == nil && time.Since(file.ModTime()).Abs() < 10*time.Minute
}
