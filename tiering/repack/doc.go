// Package repack implements `firn tier pack`: it estimates what packing a topic's plain objects would save, and
// rewrites those of the partitions that this broker leads. The HTTP API uses it. It starts nothing by itself and keeps
// no state over a restart, because a new run skips the objects that are already packed.
package repack
