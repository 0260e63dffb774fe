// Package readreplica tests read replicas and their sources as whole nodes, in fake time.
package readreplica
