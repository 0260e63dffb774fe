// Package groups brings the offsets of consumer groups and share groups over a cluster link. It runs on every group
// coordinator, and reads the source at each poll, when a group asks for its offsets here, and at a promotion. Package
// broker/group decides what is stored. A client gets offsets once the copy of its own topics has passed the ends that
// the source had with them, and they are stored once all topics have. See docs/internals/decisions/0069. Nothing here
// holds a coordinator's lock while it waits for the source.
package groups
