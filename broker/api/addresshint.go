package api

import (
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/metastore/image"
)

// The rate limit of warnOfUnreachableAddress. Its warning is only a guess, so it is logged once per interval for each
// client host and listener, and at most addressHintLines times in total per interval.
const (
	addressHintLines    = 10
	addressHintInterval = 24 * time.Hour
)

// warnOfUnreachableAddress logs a hint to set advertised.listeners if the client probably cannot reach this broker's
// address in the Metadata response. The client itself would only report timeouts.
func (h *Handlers) warnOfUnreachableAddress(conn *wire.Conn) {
	local, remote := audit.AddressOf(conn.Local), audit.AddressOf(conn.Remote)
	if !remote.IsValid() || remote.IsLoopback() || remote == local {
		return
	}
	own, known := h.options.Metadata.Image().Broker(h.options.BrokerID)
	if !known {
		return
	}
	var advertised string
	if i := slices.IndexFunc(own.Listeners, func(e image.Endpoint) bool { return e.Name == conn.Listener }); i >= 0 {
		advertised = own.Listeners[i].Host
	}
	if !probablyUnreachable(advertised, local, remote) || !h.addressLog.AllowOnce(remote.String(), conn.Listener) {
		return
	}
	host, port := h.address(own, conn)
	h.options.Logger.Warn("client may be unable to reach the advertised address; if it times out, set "+
		"advertised.listeners (FIRN_ADVERTISED_LISTENERS) to LISTENER://HOST:PORT with the address that it dials",
		"client", remote, "listener", conn.Listener, "advertised", net.JoinHostPort(host, strconv.Itoa(int(port))))
}

// probablyUnreachable guesses whether a client on another host is unable to reach the advertised host. An empty
// advertised host stands for the connection's local address. It has to guess, because Kafka's protocol does not tell a
// broker which address the client dialed.
func probablyUnreachable(advertised string, local, remote netip.Addr) bool {
	published := isContainerGateway(remote)
	if advertised == "" {
		translated := local.IsPrivate() && local.Is4() && remote.Is4() && local.As4()[0] != remote.As4()[0]
		return published || translated
	}
	if address, _ := netip.ParseAddr(advertised); address.IsLoopback() || advertised == "localhost" {
		return !published
	}
	return published && !strings.ContainsAny(advertised, ".:") // a container's name does not resolve on its host
}

// isContainerGateway reports whether an address looks like the gateway of a network in Docker's or Podman's default
// ranges. Connections from the host to a published port come from there.
func isContainerGateway(address netip.Addr) bool {
	if !address.Is4() || !address.IsPrivate() {
		return false
	}
	octets := address.As4()
	return octets[3] == 1 && (octets[0] != 10 || octets[1] == 88 || octets[1] == 89)
}
