// Package erase removes the records with given keys, offsets, or values of fields or headers from a tiered topic: from
// its remote segments, every broker's disks and caches, and old object versions. The metadata holds the current stage
// (image.ErasureStage), and leaders, brokers and the controller each do their share of it. The HTTP API starts erasures
// and describes them.
//
// It never deletes an object that a manifest lists, or a live log's segment that is not uploaded. It never logs a key
// or a value.
package erase
