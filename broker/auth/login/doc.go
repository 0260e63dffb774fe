// Package login authenticates clients with SASL: PLAIN against the users in a listener's settings, SCRAM against the
// credentials in the metadata, and OAUTHBEARER against an issuer's keys. The server keeps a Session for each
// connection, nodes authenticate to each other with Client and Listener.Accept, and the HTTP listener checks passwords
// and tokens here. The package does no authorization, writes no password to disk, and never puts a password, SCRAM
// proof or token into an error or a log.
package login
