package process

import (
	"fmt"
	"net"
	"os"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/logging"
	"github.com/cellserver/cellserver/internal/sys/bounded"
)

// Messages to systemd, as sd_notify(3) defines them.
const (
	IsReady    = "READY=1\n"
	IsStopping = "STOPPING=1\n"
	// NeedsTime keeps systemd from killing a server that is still starting or stopping. The server repeats it every TellEvery
	// while it makes progress, so systemd still kills a server that hangs.
	NeedsTime = "EXTEND_TIMEOUT_USEC=60000000\n"
)

const (
	// TellEvery is how often the server reports the progress of long work to the log and to systemd.
	TellEvery = time.Second
	// notifyPatience is how long to wait if systemd does not read.
	notifyPatience = time.Second
)

// Supervisor returns INFO's name for what supervises the process.
func Supervisor(c *config.Config) string {
	if mode := c.Supervised; (mode == "systemd" || mode == "auto") && os.Getenv("NOTIFY_SOCKET") != "" {
		return "systemd"
	}
	return "no"
}

// TellSupervisor sends a message to systemd, if systemd supervises the server.
func TellSupervisor(c *config.Config, log *logging.Logger, message string) {
	socket := os.Getenv("NOTIFY_SOCKET")
	supervised := c.Supervised
	if supervised != "systemd" && (supervised != "auto" || socket == "") {
		return
	}
	if err := notify(socket, message); err != nil {
		log.Warning("supervised %s: %v", supervised, err)
	}
}

func notify(socket, message string) error {
	if socket == "" {
		return fmt.Errorf("NOTIFY_SOCKET is not set: systemd is not waiting for the server")
	}
	nc, err := net.Dial("unixgram", socket)
	if err != nil {
		return err
	}
	defer nc.Close()
	if err := nc.SetWriteDeadline(time.Now().Add(notifyPatience)); err != nil {
		return err
	}
	_, err = nc.Write([]byte(message))
	return err
}

// WritePIDFile writes the process's ID to the configured pidfile. If that fails, the server runs anyway.
func WritePIDFile(c *config.Config, log *logging.Logger) {
	path := c.Path(c.PIDFile)
	if path == "" {
		return
	}
	if err := os.WriteFile(path, fmt.Appendln(nil, os.Getpid()), 0o644); err != nil {
		log.Warning("Failed to write PID file: %v", err)
	}
}

// RemovePIDFile removes the file, unless another process has written its own ID there.
func RemovePIDFile(c *config.Config) {
	path := c.Path(c.PIDFile)
	if path == "" {
		return
	}
	own := fmt.Sprintln(os.Getpid())
	if content, err := bounded.ReadFile(path, len(own)); err == nil && string(content) == own {
		_ = os.Remove(path) // a stale file does no harm
	}
}
