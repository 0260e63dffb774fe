// Package links serves the routes of cluster links, and describes the links for health and metrics. It copies nothing
// and decides nothing: the controller and the partition leaders do, in cluster/link.
package links
