// Package erasure serves the routes that start an erasure of records and report its progress, and provides the erasure
// metrics. A node adds the routes to its HTTP listener. Record keys are hashed as they arrive, and never stored or
// logged.
package erasure
