// Package bulk reads the remote segments of a topic directly from the bucket, for `firn consume --from-bucket` and
// `firn export`. A Snapshot lists the objects, from a broker's pin or from the latest checkpoint. A Reader divides them
// into Splits of about 2 MiB and reads several in parallel, each with one request. It verifies them and delivers them
// in order, so one partition is read as fast as many. The caller gets the records that a broker would send to a
// consumer; Options.ReadCommitted omits those of aborted transactions. The package never writes and never contacts a
// broker.
package bulk
