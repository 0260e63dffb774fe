// Package rewrite connects the log cleaner to the remote part of a log: sources read segment objects, and sinks write
// new ones. One commit of the metastore replaces the old objects, and the sealed parts of the manifest that list them,
// with the new ones. The old objects stay until no reader and no checkpoint needs them. Package node/upkeep connects it
// to package compaction, which decides which records to keep. Package merge has it join small objects.
package rewrite
