// Package admin serves the HTTP side of a broker: /metrics, /healthz, /readyz, the JSON API and, on demand, Go's
// profiles. Package view has the documents of the API. A node runs it; operators and the command line use it. Through
// small interfaces it starts verification, compaction and pins, and decides nothing itself. routes.go has the right
// that each of these calls needs. It also finds out who calls, keeps sessions, and admits callers to the routes that
// the packages below it serve.
package admin
