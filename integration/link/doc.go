// Package link tests links between two clusters of whole nodes, in fake time.
// All but its quick scenarios need the build tag integration.
package link
