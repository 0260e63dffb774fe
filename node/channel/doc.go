// Package channel secures a node's connections according to the security protocols of its listeners. It holds and
// reloads each listener's TLS configuration, and provides the dialer for connections to other nodes and the acceptor of
// the controller listener. It logs rejected connections and the reasons at a bounded rate.
//
// Packages node and base use it, and the layers above see a plain net.Conn. SASL mechanisms and ACLs are passed in.
package channel
