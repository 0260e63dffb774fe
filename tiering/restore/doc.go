// Package restore plans the restore of a cluster from the bucket alone: which topics, up to which offsets, with which
// leader epochs, producer state, ceilings and settings, what is lost, and which committed offsets must be rewound.
// `firn restore` shows this plan and executes it. The package reads checkpoints, listings and the tails of segments,
// but no record data, and writes nothing.
package restore
