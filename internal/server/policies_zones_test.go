package server

import (
	"fmt"
	"testing"
)

const zonePolicies = `
api      month  1000/month@Asia/Kolkata
api:old  month  1000/month@Asia/Calcutta
`

// A batch chooses the keys of all its calls before the first of them has stored any.
func TestNamesOfOneZoneShareUsageWithinABatch(t *testing.T) {
	parallel(t)
	c := dial(t, startServer(t, policyFileWith(t, zonePolicies)))
	c.send("CL.CHECK a api 400\r\nCL.CHECK a api:old 400\r\nCL.MCHECK a api:old 400\r\nCL.CHARGE a api:old 50\r\n")
	for range 4 {
		c.reply()
	}
	expectReplies(t, c, `
		CL.USAGE a api:old => *"used" 850 *
		KEYS * => ["cl:{a}:api:month:w/month@Asia/Calcutta"]`)
}

// A server finds usage under a name that only its stored keys have.
func TestUsageUnderAnotherNameOfTheZoneIsFoundInStoredKeys(t *testing.T) {
	parallel(t)
	for name, after := range map[string]func(t *testing.T, s *Server) *Server{
		"a restart": restart,
		"a replica": func(t *testing.T, s *Server) *Server {
			replica := startServer(t, policyFileWith(t, zonePolicies))
			dial(t, replica).expect(fmt.Sprint("REPLICAOF 127.0.0.1 ", s.config().Port), "OK")
			sameDigest(t, s, replica)
			return replica
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := startServer(t, policyFileWith(t, zonePolicies, withLog("everysec", func(*Config) {})))
			expectReplies(t, dial(t, s), `
				CL.ASSIGN a CYCLE 15@Europe/Kiev => OK
				CL.CHECK a api 900 => [0 *
				CL.ASSIGN a CYCLE 15@Europe/Kyiv => OK`)
			expectReplies(t, dial(t, after(t, s)), `
				CL.SCAN 0 USED 90 => ["0" ["a"]]
				CL.USAGE a api => *"used" 900 *`)
		})
	}
}
