package node

import (
	"context"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/peer"
)

const (
	// probeTimeout is the dial timeout when probing whether a broker's process is still listening.
	probeTimeout = 200 * time.Millisecond
	// probeLinger is how long a probe waits to see whether a proxy without a backend closes the connection.
	probeLinger = 50 * time.Millisecond
)

// rejects probes a broker's inter-broker listener, and reports whether the connection is refused or closed at once,
// which means that no process serves it. The probe sends no data, so a dedicated controller needs no credentials. Such
// a controller may not know the listener's name, and then probes the broker's first listener.
func (m *membership) rejects(ctx context.Context, broker *image.Broker) bool {
	at := max(0, slices.IndexFunc(broker.Listeners, func(endpoint image.Endpoint) bool {
		return endpoint.Name == m.base.Config.Quorum.BrokerListener
	}))
	if len(broker.Listeners) == 0 || broker.Listeners[at].Host == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	address := net.JoinHostPort(broker.Listeners[at].Host, strconv.Itoa(int(broker.Listeners[at].Port)))
	conn, err := m.base.Network.Dial(ctx, address)
	if err == nil {
		defer conn.Close()
		_ = conn.SetReadDeadline(time.Now().Add(probeLinger))
		_, err = conn.Read(make([]byte, 1))
	}
	return peer.Refused(err)
}
