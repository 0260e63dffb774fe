// Package crowd makes up the metadata of a large cluster: brokers that are registered and do not run, and tiered
// partitions on them whose segments are listed and do not exist. A real node beside them takes in every change as it
// would in that cluster. Tests and benchmarks of what a change and a start cost use it; nothing of the product does.
package crowd
