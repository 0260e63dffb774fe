// Package assignor assigns partitions to the members of consumer groups (KIP-848) and share groups. The uniform
// assignor is balanced and sticky. The range assignor gives a member the same partition numbers in co-partitioned
// topics. broker/group/consumer uses these two, and broker/group/share uses the simple assignor. Assignors are pure
// functions whose output does not depend on map order. They know nothing of epochs, timers or clients.
package assignor
