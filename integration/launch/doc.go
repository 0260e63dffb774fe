// Package launch starts servers as separate processes: the built firn, Apache Kafka from its jars, and an S3 server. It
// pins them to a CPU core, waits until they are ready, and stops or kills them. On Linux it also creates network
// namespaces for them, behind a router that can drop packets.
//
// The benchmark and the tests with real processes use it. It keeps each broker's defaults so that results are
// comparable. Only its callers change settings.
package launch
