package peer

import (
	"bufio"
	"crypto/tls"
	"errors"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/config"
)

// pingPatience is how long Ping waits for the whole exchange. Health checks try several times before they give a server up.
const pingPatience = 3 * time.Second

// Ping returns nil if the server that a configuration starts on this machine serves, or asks for a
// password when none was given.
func Ping(config *config.Config, password string) error {
	conn, err := dialOwn(config)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(pingPatience)); err != nil {
		return err
	}
	in := bufio.NewReader(conn)
	if err := LogIn(conn, in, "", password); err != nil {
		return err
	}
	reply, err := Exchange(conn, in, "PING")
	if password == "" && strings.HasPrefix(reply, "-NOAUTH ") {
		return nil
	}
	if err == nil && password == "" { // a master that has lost its keys still answers the PING that opens a connection
		_, err = Exchange(conn, in, "PING")
	}
	return err
}

// dialOwn connects to the server that a configuration starts on this machine.
func dialOwn(config *config.Config) (net.Conn, error) {
	dialer := net.Dialer{Timeout: pingPatience}
	if config.UnixSocket != "" {
		return dialer.Dial("unix", config.UnixSocket)
	}
	port, secured := config.Port, config.Port == 0 && config.TLSPort != 0
	var client *tls.Config
	if secured {
		options := TLSOptions(config)
		own, err := LoadTLS(&options)
		if err != nil {
			return nil, err
		}
		// The client certificate comes first. The server's own is presented if only its authority is accepted.
		if hasClientCertificate(&options) && options.AuthClients != "no" {
			certificate, err := loadClientCertificate(&options)
			if err != nil {
				return nil, err
			}
			own.Certificates = append([]tls.Certificate{certificate}, own.Certificates...)
		}
		// The address is this machine's own, so there is nobody else whose certificate could be taken for the server's.
		client = &tls.Config{Certificates: own.Certificates, MinVersion: own.MinVersion, MaxVersion: own.MaxVersion, InsecureSkipVerify: true}
		port = config.TLSPort
	}
	if port == 0 || len(config.Bind) == 0 {
		return nil, errors.New("it listens nowhere")
	}
	var first error
	for _, address := range config.Bind {
		host := strings.TrimPrefix(address, "-")
		switch host {
		case "*", "0.0.0.0":
			host = "127.0.0.1"
		case "::*", "::":
			host = "::1"
		}
		conn, err := dialer.Dial("tcp", net.JoinHostPort(host, strconv.Itoa(port)))
		switch {
		case err == nil && secured:
			return tls.Client(conn, client), nil
		case err == nil:
			return conn, nil
		case first == nil:
			first = err
		}
	}
	return nil, first
}
