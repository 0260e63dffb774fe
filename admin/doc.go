// Package admin is the HTTP listener of a node. It terminates TLS, authenticates callers, keeps the console's sessions
// and checks the permission that a route declares. It serves /metrics, /healthz, /readyz and, if enabled, Go's
// profiles. The routes of the JSON API come from the packages below it as values of call.Route, and package view has
// their documents. A node runs the listener; operators, the console and the command line use it.
package admin
