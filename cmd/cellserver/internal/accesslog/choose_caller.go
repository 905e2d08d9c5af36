package accesslog

import (
	"bytes"
	"cmp"
	"regexp"
	"slices"
)

// chooseCaller returns the columns of the key, the address and the forwarded addresses. Each may be nil.
func (c *chooser) chooseCaller() []*column {
	l, o := c.layout, c.options
	if o.OneCaller {
		return nil
	}
	key := c.assign(&l.key)
	if l.isMonitor() {
		return []*column{key}
	}
	var forwarded *column
	switch {
	case o.WithoutKey == Skipped || o.WithoutKey == Shared: // the address only shows which lines are requests
		return []*column{key, c.chooseAddress(true)}
	case key != nil && o.Forwarded == "" && c.mayBeForwarded(key):
		l.forwarded, l.key = l.key, role{}
		forwarded, key = key, nil
	case key != nil && o.Address == "" && key.isOneOf(addressNames...) && c.mostly(key, isAddress):
		l.address, l.key = l.key, role{}
		if o.Forwarded == "" && o.Proxies == nil { // the user asks for this very address
			return []*column{key}
		}
		key = nil
		fallthrough
	default:
		forwarded = c.chooseForwarded()
	}
	address := c.chooseAddress(cmp.Or(key, forwarded) != nil)
	if forwarded != nil && l.forwarded.given != "" && o.Proxies == nil {
		c.checkPeers(address, forwarded)
	}
	if key == nil && o.Proxies == nil && c.isEmpty(forwarded) {
		c.checkAgents(address)
	}
	return []*column{key, address, forwarded}
}

// mayBeForwarded reports whether a column may hold what proxies say about the client. In one without a
// name, an address with a port is rather an upstream server's.
func (c *chooser) mayBeForwarded(column *column) bool {
	if column.isPositional {
		return c.mostly(column, func(value []byte) bool { return !hasPort(value) && isAddress(value) })
	}
	isHop := func(value []byte) bool { return isAddress([]byte(hopsOf(value))) }
	return !column.isForeign && column.isOneOf(forwardedNames...) && (c.isEmpty(column) || c.count(column, isHop) > 0)
}

// fewPeers is how many balancers commonly stand before a server.
const fewPeers = 3

func (c *chooser) chooseForwarded() *column {
	r := &c.layout.forwarded
	if r.given == None {
		return nil
	}
	proxies, peers := c.options.proxies(), cmp.Or(c.usual(addressNames...)...)
	isClient := func(value []byte) bool { return !proxies.Trusts(forwardedClient(proxies, string(value))) }
	unnamed := filter(c.columns, func(column *column) bool {
		// The same address in all lines is the server's, unless it is in the header's usual place
		// or the peers look like balancers.
		return column.isPositional && c.mayBeForwarded(column) && c.count(column, isClient) > 0 &&
			(column.name == "extra1" || !c.isConstant(column) || c.count(peers, isClient) == 0 && c.callersIn(peers) <= fewPeers)
	})
	// Taking such an address would make one caller of several peers, so that needs more evidence.
	likely := filter(unnamed, func(column *column) bool {
		return !c.isConstant(column) || c.callersIn(peers) == 1 || column.isNginxForwarded() || c.count(column, isList) > 0
	})
	named := filter(c.named(forwardedNames...), c.mayBeForwarded)
	if r.given == "" && named == nil && len(likely) > 1 {
		c.doubt("%s was taken for X-Forwarded-For, but %s has addresses too. Name the right one with --forwarded.", likely[0].name, likely[1].name)
	}
	// A log may begin with health checks, which lack the header.
	_, isCombined := c.layout.format.(combined)
	empty := filter(c.named("extra1"), func(column *column) bool { return c.isEmpty(column) && isCombined })
	chosen := c.assign(r, named, likely, empty)
	if guess := cmp.Or(slices.Concat(likely, unnamed, empty)...); guess != nil && r.given == "" && named == nil {
		c.layout.unnamed.name, c.layout.isNginxForwarded = guess.name, guess.isNginxForwarded()
	}
	if r.given != "" && !c.isEmpty(chosen) && !c.mayBeForwarded(chosen) && !c.mostly(chosen, isAddress) {
		c.doubt("%s has no addresses, so --forwarded changes nothing. For a key or a hash, use --by.", shellWord(chosen.name))
	}
	return chosen
}

// isNginxForwarded reports whether a column stands where nginx's shipped format has X-Forwarded-For.
func (c *column) isNginxForwarded() bool { return c.name == "extra1" && c.isQuoted }

func isList(value []byte) bool { return slices.Contains(value, ',') }

// codeOrListener matches what loggers call a caller, and servers their address.
var codeOrListener = regexp.MustCompile(`^(\S+\.(go|py|js|ts|rb|java|rs|php)|localhost|):\d+$`)

// chooseAddress prefers a usual name with addresses, then a usual name with other values, such as
// hashes, and only if nothing else names the caller, any field with addresses.
func (c *chooser) chooseAddress(isOptional bool) *column {
	r, usual := &c.layout.address, c.usual(addressNames...)
	if r.given != "" {
		return c.assign(r)
	}
	if found := c.checked(usual, isAddress); found != nil {
		for _, other := range found[1:] {
			if c.callersIn(other) > c.callersIn(found[0]) && !isOptional {
				c.doubt("The caller may be in %s, which was taken, or in %s. Name the right one with --by.", shellWord(found[0].name), shellWord(other.name))
			}
		}
		return c.assign(r, found)
	}
	others := c.checked(filter(c.columns, func(other *column) bool { return other.isRecorded() && !other.isPositional }), isAddress)
	names := c.checked(usual, func(value []byte) bool { return !slices.Contains(value, ':') || !codeOrListener.Match(value) })
	if isOptional {
		return c.assign(r, filter(names, func(other *column) bool { return !other.isOneOf("client", "caller", "remote") }), filter(usual, c.isEmpty))
	}
	if names == nil && others == nil {
		others = c.checked(c.foreign(addressNames...), isAddress)
	}
	chosen := c.assign(r, names, others, filter(usual, c.isEmpty))
	switch {
	case names != nil && others != nil:
		c.doubt("%s was taken for the caller, but has no addresses, while another field has some. Name the caller's field with --by.", shellWord(chosen.name))
	case others != nil:
		c.doubt("No field has a usual name for the caller, so %s was taken, whose addresses may also be a server's. "+
			"Name the caller's field with --by.", shellWord(chosen.name))
	}
	return chosen
}

// callersIn is like distinct, but an address counts once whatever its port.
func (c *chooser) callersIn(column *column) int {
	seen := map[string]bool{}
	for _, row := range c.rows {
		seen[string(appendCaller(nil, column.at(row), c.options.proxies()))] = true
	}
	return len(seen)
}

// checkPeers trusts the senders of a field that the user has named, if it would otherwise be of
// little use because they are public proxies, such as a CDN's.
func (c *chooser) checkPeers(address, forwarded *column) {
	untrusted := c.countRows(func(row int) bool {
		peer := address.at(row)
		return forwarded.at(row) != nil && !isTrusted(c.options.proxies(), peer) && !bytes.Equal(peer, forwarded.at(row))
	})
	if 2*untrusted > c.count(forwarded, isAny) {
		c.layout.trustsAnyPeer = true
		c.doubt("%s comes from public addresses, and was believed whoever sent it. Name your proxies with --trusted-proxies, as for cellgate.", shellWord(forwarded.name))
	}
}

// proxyAgents is how many user agents make an address look like a proxy's.
const proxyAgents = 10

// checkAgents finds public proxies in a log that has no forwarded addresses.
func (c *chooser) checkAgents(address *column) {
	agent := cmp.Or(c.named("useragent", "agent")...)
	if agent == nil || c.distinct(agent) < proxyAgents {
		return
	}
	seen, agents := map[[2]string]bool{}, map[string]int{}
	for _, row := range c.rows {
		if pair := [2]string{string(address.at(row)), string(agent.at(row))}; !seen[pair] {
			seen[pair] = true
			agents[pair[0]]++
		}
	}
	if c.mostly(address, func(peer []byte) bool { return agents[string(peer)] >= proxyAgents && !isTrusted(privateProxies, peer) }) {
		c.doubt("The busiest addresses each have many user agents, so they look like proxies. %s %s", nameTheCaller, unlessClients)
	}
}
