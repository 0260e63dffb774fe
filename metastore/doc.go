// Package metastore stores the cluster's metadata, in the role of Kafka's KRaft: a log of commands on hashicorp/raft,
// and the state machine that applies them to an immutable image and to the broker's state database. A node opens and
// runs the Store. The api, replica and tiering packages use it through small interfaces of their own, to propose
// commands, read the image and watch its changes.
//
// The state machine reads no clock and uses no randomness, so all nodes that apply the same commands have the same
// state. The package knows nothing of partition logs, buckets or Kafka requests.
package metastore
