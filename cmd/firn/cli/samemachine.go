package cli

import (
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/httpaddr"
)

// loopbackEnds holds the local addresses of a session's open connections over loopback, as strings.
type loopbackEnds struct{ open sync.Map }

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (e *loopbackEnds) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, conn net.Conn, err error) {
	if err == nil && conn != nil && onLoopback(conn.LocalAddr().String()) {
		e.open.Store(conn.LocalAddr().String(), true)
	}
}

// OnBrokerDisconnect implements kgo.HookBrokerDisconnect.
func (e *loopbackEnds) OnBrokerDisconnect(_ kgo.BrokerMetadata, conn net.Conn) {
	e.open.Delete(conn.LocalAddr().String())
}

// sameMachine reports whether place is a loopback port that a broker on this machine has bound. Through a tunnel, the
// broker sees another client address, and any process may be listening on that port here.
func (e *loopbackEnds) sameMachine(place httpaddr.Place) bool {
	if e == nil {
		return false
	}
	_, direct := e.open.Load(place.Client)
	return direct && onLoopback(place.Address)
}

// onLoopback reports whether address is a loopback IP address with a port.
func onLoopback(address string) bool {
	parsed, _ := netip.ParseAddrPort(address) // zero if it is a name or a URL
	return parsed.Addr().IsLoopback()
}
