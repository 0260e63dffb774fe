package image

// ProducerIDMargin is how many producer ids a restore or a quorum recovery skips, to avoid reusing one. It is far more
// than a cluster assigns between two checkpoints or while a node lags, but only a quarter of a cluster's range of 2^32
// ids.
const ProducerIDMargin = 1 << 30
