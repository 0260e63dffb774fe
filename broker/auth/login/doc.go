// Package login finds out who a client is, by SASL: PLAIN against the users of a listener's settings, SCRAM against the
// verifiers in the metadata, OAUTHBEARER against an issuer's keys. The server has a Session for each connection, nodes
// log in to each other by Client and Listener.Accept, and the HTTP listener has passwords and tokens checked. It never
// decides what a user may do, never stores a password, and puts no password, proof or token into an error or a log.
package login
