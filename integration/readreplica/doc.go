// Package readreplica tests read replicas and their sources as whole nodes, in fake time.
// Its scenarios need the build tag integration.
package readreplica
