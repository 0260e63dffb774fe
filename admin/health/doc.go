// Package health describes the problems of a cluster and how to fix them. Judge is a pure function over Facts: the
// metadata, the quorum, and a Report from each node.
//
// admin/routes collects the facts; the HTTP API and `firn cluster health` show the result. The package sends no
// requests, reads no clock and changes nothing. docs/reference/health-checks.md lists the checks.
package health
