// Package link tests links between two clusters of whole nodes, in fake time.
package link
