// Package routes serves the HTTP routes about the cluster, its health, topics, groups, security, links, attachments,
// erasures, undo and restores, and the Iceberg catalog. Each subject has its own type, and files that are named after
// it. A node adds the routes to its HTTP listener.
//
// The package does not open the listener or authenticate callers: package admin does. The health checks are in
// admin/health.
package routes
