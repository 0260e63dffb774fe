// Package health says in sentences what is not well in a cluster, and what to do. Judge is a pure function over Facts:
// the metadata, the quorum, and a Report of each node. admin/overview gathers them; the HTTP API and
// `firn cluster health` show the result. It asks nobody, has no clock and changes nothing.
// docs/guides/monitoring.md lists the checks.
package health
