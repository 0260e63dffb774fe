// Package admin is the HTTP listener of a node. It terminates TLS, authenticates callers, keeps the console's sessions
// and checks the permission that a route declares. It serves /metrics, /healthz, /readyz and, if enabled, Go's
// profiles. Its subpackages supply the routes of the JSON API as call.Route values, and package view defines their
// request and response bodies. A node runs the listener; operators, the console and the command line use it.
package admin
