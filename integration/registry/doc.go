// Package registry tests the schema registry of a cluster in fake time.
// All but its quick scenarios need the build tag integration.
package registry
