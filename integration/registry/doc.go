// Package registry tests the schema registry of a cluster in fake time.
// Its scenarios need the build tag integration.
package registry
