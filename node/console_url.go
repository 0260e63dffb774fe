package node

import (
	"net"
	"net/url"
)

// ConsoleURL returns the URL of the web console, for a browser on the node's machine.
func (n *Node) ConsoleURL() string {
	address := url.URL{Scheme: "http", Host: n.front.httpAddress, Path: "/"}
	// A password may be sent without TLS on this machine, which spares the browser's warning about the certificate.
	if a := httpAccess(n.base); a.TLS != nil && (!a.Implied || a.TLS.RequiresClientCertificate()) {
		address.Scheme = "https"
	}
	if host, port, err := net.SplitHostPort(address.Host); err == nil && net.ParseIP(host).IsUnspecified() {
		address.Host = net.JoinHostPort("localhost", port)
	}
	return address.String()
}
