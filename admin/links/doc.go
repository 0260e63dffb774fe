// Package links serves the routes for cluster links, and describes the links for health checks and metrics. The links
// themselves are run by the controller and the partition leaders, in package cluster/link.
package links
