// Package released lets tests check that a build still offers the interfaces of the latest release: flags, settings,
// routes, metrics, JSON fields, RPC fields and the Go API. The files in lists/ contain one line for each item. Each
// release replaces them, and the package keeps no history of earlier ones.
package released
