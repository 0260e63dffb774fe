// Package released compares a build with the interfaces of earlier releases: flags, settings, routes, metrics, JSON
// fields, RPC fields and the Go API. Tests use it. lists/ has one line for each released item, and the package
// never removes one.
package released
