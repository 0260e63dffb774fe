// Package image represents the cluster's metadata as values: brokers, topics, partitions, settings and tiered storage
// state.
//
// An Image is immutable. The metastore's state machine derives the next one with the With… methods, which share
// everything that is unchanged. So callers (api, replica, tiering) can read an image without a lock and keep it
// indefinitely. The package does no I/O, and knows nothing of raft, Pebble or how an image is stored.
package image
