// Package repack packs existing objects of the partitions that this broker leads. It handles uploads that skipped
// packing, and whole topics for `firn tier pack`, and it estimates how much packing a topic would save. The node and
// the HTTP API use it. It never searches manifests for work on its own and keeps no state across restarts; a new run
// simply skips objects that are already packed.
package repack
