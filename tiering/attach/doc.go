// Package attach makes a cluster a read replica of other clusters, its sources. On the controller, Service follows each
// source's checkpoints, proposes its topics, manifests and committed offsets, and spreads the partitions over the
// brokers. On every node, Stores sends the reads of attached topics to the source's object store, and Client reaches
// the Service. The package never writes to a source's store, and gives no other package the means to.
package attach
