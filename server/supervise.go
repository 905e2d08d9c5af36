package server

import (
	"fmt"
	"net"
	"os"
	"time"
)

// Messages to systemd, as sd_notify(3) defines them.
const (
	isReady    = "READY=1\n"
	isStopping = "STOPPING=1\n"
	// needsTime keeps systemd from killing a server that is still starting or stopping. The server repeats it every tellEvery
	// while it makes progress, so systemd still kills a server that hangs.
	needsTime = "EXTEND_TIMEOUT_USEC=60000000\n"
)

const (
	// tellEvery is how often the server reports the progress of long work to the log and to systemd.
	tellEvery = time.Second
	// notifyPatience is how long to wait if systemd does not read.
	notifyPatience = time.Second
)

// supervisor returns INFO's name for what supervises the process.
func (s *Server) supervisor() string {
	if mode := s.config().Supervised; (mode == "systemd" || mode == "auto") && os.Getenv("NOTIFY_SOCKET") != "" {
		return "systemd"
	}
	return "no"
}

// tellSupervisor sends a message to systemd, if systemd supervises the server.
func (s *Server) tellSupervisor(message string) {
	socket := os.Getenv("NOTIFY_SOCKET")
	supervised := s.config().Supervised
	if supervised != "systemd" && (supervised != "auto" || socket == "") {
		return
	}
	if err := notify(socket, message); err != nil {
		s.log.Warning("supervised %s: %v", supervised, err)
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

// writePIDFile writes the process's ID to the configured pidfile. If that fails, the server runs anyway.
func (s *Server) writePIDFile() {
	path := s.pidFile()
	if path == "" {
		return
	}
	if err := os.WriteFile(path, fmt.Appendln(nil, os.Getpid()), 0o644); err != nil {
		s.log.Warning("Failed to write PID file: %v", err)
	}
}

// removePIDFile removes the file, unless another process has written its own ID there.
func (s *Server) removePIDFile() {
	path := s.pidFile()
	if path == "" {
		return
	}
	if content, err := os.ReadFile(path); err == nil && string(content) == fmt.Sprintln(os.Getpid()) {
		_ = os.Remove(path) // a stale file does no harm
	}
}

func (s *Server) pidFile() string {
	c := s.config()
	return c.Path(c.PIDFile)
}
