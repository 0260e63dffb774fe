// Package groups copies the offsets of consumer groups and share groups over a cluster link. It runs on every group
// coordinator, and reads the source periodically, when a group requests its offsets in this cluster, and at a
// promotion. Package broker/group decides what is stored.
//
// The source's end offsets are read together with a group's offsets. A client that requests the group's offsets
// receives them once the group's own topics are copied up to those end offsets. Offsets from a periodic read are stored
// once all of the link's topics are copied that far. See docs/internals/decisions/0069. No coordinator lock is held
// while waiting for the source.
package groups
