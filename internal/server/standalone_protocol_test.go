package server

import (
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/netio"
	"github.com/cellserver/cellserver/internal/server/relay"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestThroughRelay repeats tests of a standalone server. Here startServer makes the master of a
// cluster, and dial connects to a relay.
func TestThroughRelay(t *testing.T) {
	testenv.SkipUnlessAll(t)
	for name, test := range map[string]func(*testing.T){
		"ProtocolErrors":                        TestProtocolErrors,
		"ByteAtATime":                           TestByteAtATime,
		"KeyLengths":                            TestKeyLengths,
		"QueryLimit":                            TestQueryLimit,
		"OutputLimit":                           TestOutputLimit,
		"LongPipeline":                          TestLongPipeline,
		"CloseInTheMiddle":                      TestCloseInTheMiddle,
		"Quit":                                  TestQuit,
		"HalfClosed":                            TestHalfClosed,
		"HalfClosedAndSlow":                     TestHalfClosedAndSlow,
		"Commands":                              TestCommands,
		"CommandsPipelined":                     TestCommandsPipelined,
		"Resp3":                                 TestResp3,
		"ClientReply":                           TestClientReply,
		"TTL":                                   TestTTL,
		"SharedReplies":                         TestSharedReplies,
		"WatchedKeyExpires":                     TestWatchedKeyExpires,
		"TransactionsAreAtomic":                 TestTransactionsAreAtomic,
		"ShortTransactionsAgreeWithGeneralPath": TestShortTransactionsAgreeWithGeneralPath,
		"Subscribe":                             TestSubscribe,
		"Publish":                               TestPublish,
		"MessagesKeepOrder":                     TestMessagesKeepOrder,
		"ScriptsAreAtomic":                      TestScriptsAreAtomic,
		"ValuesInScripts":                       TestValuesInScripts,
		"Busy":                                  TestBusy,
		"MonitorSeesAll":                        TestMonitorSeesAll,
		"ClientKill":                            TestClientKill,
		"ClientPause":                           TestClientPause,
		"EventsOfLimits":                        TestEventsOfLimits,
		"SeveralLimits":                         TestSeveralLimits,
		"SixtyFourLimits":                       TestSixtyFourLimits,
		"MsetIsAtomic":                          TestMsetIsAtomic,
		"PolicyBounds":                          TestPolicyBounds,
		"TicketPermissions":                     TestTicketPermissions,
		"PlacesUnderContention":                 TestPlacesUnderContention,
	} {
		t.Run(name, test)
	}
}

func isThroughRelay(t testing.TB) bool {
	return strings.HasPrefix(t.Name(), "TestThroughRelay/")
}

var relayAddresses sync.Map // by master

// startRelay gives a node all slots, and starts a relay to it. The relay is no node, since a replica
// would show among the master's clients.
func startRelay(t testing.TB, s *Server) {
	_, self := s.member.Map()
	if err := s.member.Change(&cluster.Change{Action: cluster.AddSlots, By: self, Slots: []cluster.Range{{Last: 16383}}}); err != nil {
		t.Fatal(err)
	}
	s.showMap()
	view := cluster.NewView(s.view.Load().Topology, "", cluster.Rules{})
	r := relay.New(relay.Options{
		Config: s.config, Network: s.machine.network, Warn: t.Logf,
		Map:            func() relay.Map { return relay.Map{View: view, IsTrusted: true} },
		Admit:          func(*relay.Client) error { return nil },
		MaxConnections: func() int { return 10_000 },
	})
	listener, err := listenOnLoopback(t)
	if err != nil {
		t.Fatal(err)
	}
	r.Start()
	acceptor := netio.Acceptor{KeepAliveSeconds: func() int { return 0 }, Rests: func(err error) { t.Error(err) }}
	acceptor.AcceptConns([]net.Listener{listener}, r.Take)
	relayAddresses.Store(s, listener.Addr().String())
	cleanUp(t, func() {
		relayAddresses.Delete(s)
		listener.Close()
		r.Stop()
		r.Abort()
		r.Wait()
	})
}
