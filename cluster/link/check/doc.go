// Package check examines the source of a cluster link and this cluster, and reports what would go wrong. The link need
// not exist yet. It serves `firn link check` on any node, and never changes either cluster.
package check
