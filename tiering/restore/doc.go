// Package restore plans the restore of a cluster from the bucket alone: which topics, up to which offsets, with which
// leader epochs, producer state, ceilings and settings, what is lost, and which committed offsets must be rewound.
// `firn restore` shows this plan and executes it. Planning reads checkpoints, listings, segment tails and the backup of
// committed offsets, but no user records. Only RevertConversions writes to the bucket.
package restore
