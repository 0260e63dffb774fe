package audit

import (
	"net"
	"net/netip"
)

// Who identifies a client by its principal, such as "User:alice", and its address.
type Who struct {
	Principal string
	Address   netip.Addr // zero if it is not known
}

// AddressOf returns the IP address of one end of a connection, or the zero Addr if it has none. An IPv4-mapped IPv6
// address is converted to IPv4.
func AddressOf(end net.Addr) netip.Addr {
	var address netip.AddrPort
	switch end := end.(type) {
	case nil:
	case *net.TCPAddr:
		address = end.AddrPort()
	default:
		address, _ = netip.ParseAddrPort(end.String())
	}
	return address.Addr().Unmap().WithZone("")
}

func (w Who) attrs() []any { return []any{"principal", w.Principal, "host", w.host()} }

func (w Who) host() string {
	if !w.Address.IsValid() {
		return "unknown"
	}
	return w.Address.String()
}
