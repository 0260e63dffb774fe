// Package crowd generates the metadata of a large cluster: registered brokers that are not running, and tiered
// partitions whose segments are listed but do not exist. A real node beside them processes every change as it would in
// such a cluster. Tests and benchmarks of metadata changes and startup use it; the product does not.
package crowd
