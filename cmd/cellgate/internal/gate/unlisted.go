package gate

import "github.com/cellserver/cellserver/internal/unlisted"

// proxySetting is where cellgate's proxies are listed.
const proxySetting = "--trusted-proxies"

// countsByProxy reports whether a rule would count all clients of an unlisted proxy as one, and refuse them
// together. A rule in shadow mode refuses nobody.
func (c *CheckRequest) countsByProxy(statuses []Status) bool {
	for i := 0; i < len(statuses) && c.UnlistedProxy != ""; i++ {
		s := &statuses[i]
		isEnforced := s.Call != nil || (len(s.Uses) > 0 && !s.Shadow)
		if isEnforced && s.Rule.CountsByAddress(c.Descriptors[i].Origins) {
			return true
		}
	}
	return false
}

// markUnlisted has the Limiter decide each step of a request as the mistake, so that none takes tokens.
func markUnlisted(statuses []Status, proxy string) {
	for _, s := range statuses {
		if s.Call != nil {
			s.Call.ID = unlisted.Mark(s.Call.ID, proxy, proxySetting)
		}
		for i := range s.Uses {
			s.Uses[i].Key = unlisted.Mark(s.Uses[i].Key, proxy, proxySetting)
		}
	}
}
