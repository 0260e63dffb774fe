// Package erase removes the records with some keys or offsets from a tiered topic: from its remote segments, every
// broker's disks and caches, and old object versions. Leaders, brokers and the controller each do their part of the
// stage that the metadata has (image.ErasureStage). The HTTP API starts erasures and describes them.
//
// It never deletes an object that a manifest lists or a local segment that the bucket lacks, and never logs a key.
package erase
