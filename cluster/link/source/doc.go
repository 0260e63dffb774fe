// Package source is the client of a link's source cluster: Apache Kafka 2.4 or later, or a compatible service. The
// link's task, the partition leaders and the group coordinators use it. Each new connection reads the link's properties
// file again and verifies the source's cluster id. The package never changes anything at the source, runs nothing in
// the background, and puts no secret into an error.
package source
