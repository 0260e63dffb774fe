package image

// ProducerIDMargin is how many producer ids a restore or a quorum recovery skips. It is far more than a cluster assigns
// between two checkpoints or while a node is behind, and a quarter of a ProducerIDRange.
const ProducerIDMargin = 1 << 30
