// Package channel secures the connections of a node by the protocols of its listeners. It has the TLS of each listener
// and renews it, the one dialer of connections to other nodes, and the acceptor of the controller listener. It says in
// the log, at a bounded rate, who was not let in and why.
//
// Package node and its base use it; what is above a connection sees a plain net.Conn. It knows neither mechanisms of
// logins nor ACLs: both are handed in.
package channel
