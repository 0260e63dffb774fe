// Package promql parses every alert and dashboard query of packaging/compose with Prometheus' own parser, in the
// version of the compose file's image, and tests the alerts with promtool. It is a separate module, to keep
// Prometheus' dependencies out of firn's.
package promql
