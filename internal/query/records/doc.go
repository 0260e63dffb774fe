// Package records converts records to and from text, and parses the options that select them: offset ranges, filters
// and partitioners. It also looks up the offsets and leader epochs of partitions.
//
// The commands, the HTTP API and table exports use it. It reaches a cluster only through the clients that it is given,
// and knows nothing of flags or terminals.
package records
