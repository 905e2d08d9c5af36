package masterlink

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"time"
)

// This file notices that a master's name leads to another address. A machine that has vanished closes
// no connection, so the replica would otherwise wait for all of repl-timeout.

// lookUpAfter is how long a master may be silent before its name is resolved again, and how often that
// is repeated. An idle master is silent for longer, so silence alone ends no connection.
const lookUpAfter = 2 * time.Second

// watchName closes conn if the master is silent and its name no longer has the address that conn leads
// to. A name that cannot be resolved changes nothing. It works until stop is called.
func (f *Follower) watchName(k *Link, conn net.Conn) (stop func()) {
	ctx, cancel := context.WithCancel(k.ctx)
	connected, err := netip.ParseAddrPort(conn.RemoteAddr().String())
	if _, noIP := netip.ParseAddr(k.Host); err != nil || noIP == nil {
		return cancel
	}
	isSilent := func() bool { return f.Clock.Uptime()-time.Duration(k.heardNs.Load()) >= lookUpAfter }
	isConnected := func(ip netip.Addr) bool {
		return ip.Unmap().WithZone("") == connected.Addr().Unmap().WithZone("")
	}
	go func() {
		for {
			select {
			case <-time.After(lookUpAfter):
			case <-ctx.Done():
				return
			}
			if !isSilent() {
				continue
			}
			if ips, err := f.LookUp(ctx, k.Host); err == nil && !slices.ContainsFunc(ips, isConnected) && isSilent() {
				f.Log.Warning("MASTER %s is silent at %s, and its name no longer leads there", k.Host, connected.Addr().Unmap())
				_ = conn.Close()
				return
			}
		}
	}()
	return cancel
}
