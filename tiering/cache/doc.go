// Package cache keeps chunks of segment objects on the local disk, up to a limit and while the disk has space. The
// remote reader checks it before the bucket, and sends from its files as from those of a log.
//
// The state database lists the files, so the cache survives a restart and never scans a directory. The files need not
// be durable: one that fails its checksum is dropped. The package downloads nothing, and its failures never fail a
// read.
package cache
