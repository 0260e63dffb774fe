// Package latest withholds the latest offset of a linked partition while its copy is behind the source. Applications
// read up to that offset to rebuild their state. ListOffsets uses it on the leader. It never delays a fetch.
package latest
