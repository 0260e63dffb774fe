// Package recovery tests, in fake time, how a cluster recovers from the loss of its metadata quorum.
// All but its quick scenarios need the build tag integration.
package recovery
