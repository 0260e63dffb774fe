// Package upgrade tests that firn opens the data of its releases: data directories with their buckets, after a clean
// shutdown and after kill -9, for one node and for a cluster. testdata has an archive of each, named after the
// release's commit. Those in testdata/features have every feature in use, and those in testdata/begun have unfinished
// imports, replays and exports. With the build tag release, `make upgrades` alternates the latest release's binary with
// this tree's under load, and starts this tree's beside release 0.7.
//
// `make released-data RELEASE=COMMIT` builds that commit and writes its archives. They are never rewritten.
package upgrade
