// Package duplex carries concurrent RPCs in both directions over one stream, between a node and its export process.
// Both ends run the same binary, so the protocol is not versioned. A Conn never reconnects.
package duplex
