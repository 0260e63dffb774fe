// Package link tests links between two clusters of whole nodes, in fake time.
// Its scenarios need the build tag integration.
package link
