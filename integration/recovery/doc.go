// Package recovery tests, in fake time, how a cluster recovers from the loss of its metadata quorum.
// Its scenarios need the build tag integration.
package recovery
