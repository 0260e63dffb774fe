// Package storage is the local part of a partition's log: segments with their indexes on disk, in Kafka's formats, the
// state of producers and leader epochs, flushing, recovery, and the manager of all logs of a broker, which moves them
// between its directories. Partitions of broker/replica append and read. Tiering and retention ask for segments and
// move the borders of the log. The package decides when data is durable, and never which client may read or write it.
// It knows nothing of replicas, of the cluster's metadata or of object stores.
package storage
