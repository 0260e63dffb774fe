// Package greedy compresses records with LZ4 and snappy to exactly the bytes that Kafka's common producers send. The
// broker writes LZ4 with it, and tiering/segment/columns uses it to rebuild batches that it stored decompressed.
//
// Its output is part of the format of segment objects. It therefore uses no library, and must never change.
package greedy
