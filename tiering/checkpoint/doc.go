// Package checkpoint stores in the bucket what is needed to restore a cluster from the bucket alone. It writes and
// reads checkpoints of the metadata, and finds the segments that are newer than a checkpoint. Claims record which
// cluster owns a prefix of the bucket. The controller writes the checkpoints, group coordinators write the committed
// offsets in them, and leaders report their high watermarks. Restore, verification and bulk reads read them. The
// package never decides what is part of a log, and never changes a segment.
//
// The formats are in format.go.
package checkpoint
