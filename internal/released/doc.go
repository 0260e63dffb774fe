// Package released lets tests check that a build still offers the interfaces of earlier releases: flags, settings,
// routes, metrics, JSON fields, RPC fields and the Go API. The files in lists/ contain one line for each released item.
// The package can append lines, but never removes any.
package released
