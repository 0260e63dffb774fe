// Package latest withholds the latest offset of a linked partition while its copy is behind the source. Applications
// read up to that offset to rebuild their state, and would otherwise stop too early. The leader's ListOffsets handler
// uses the package. Fetches are never delayed.
package latest
