// Package repack packs existing objects of the partitions that this broker leads: those whose uploads have skipped
// packing, and whole topics for `firn tier pack`, whose saving it also estimates. The node and the HTTP API use it. It
// never searches manifests by itself and keeps no state over a restart; a new run skips the objects that are packed.
package repack
