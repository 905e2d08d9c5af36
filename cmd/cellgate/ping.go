package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/settings"
)

// ping is the health check for an image that has no other program.
func ping(args, environ []string) error {
	config, err := settings.Load(args, environ)
	if err != nil && !errors.Is(err, settings.ErrNoRules) {
		return err
	}
	// Dialing an unspecified address reaches this host. The zero Transport uses no proxy.
	client := &http.Client{Timeout: 3 * time.Second, Transport: &http.Transport{
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, config.Listen.HTTP)
		},
	}}
	response, err := client.Get("http://cellgate/healthcheck")
	if err != nil {
		return fmt.Errorf("no answer from %s: %w", config.Listen.HTTP, errors.Unwrap(err))
	}
	defer response.Body.Close()
	if body, _ := io.ReadAll(io.LimitReader(response.Body, 200)); response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s is not healthy: %q", config.Listen.HTTP, strings.TrimSpace(string(body)))
	}
	return nil
}
