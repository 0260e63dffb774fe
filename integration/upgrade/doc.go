// Package upgrade tests that firn opens the data of its releases: data directories with their buckets, after a clean
// stop and after kill −9, of one node and of a cluster. testdata has an archive of each, named after the release's
// commit. With the tag release the binaries of releases take turns with this tree's, under load: `make upgrades`.
//
// `make released-data RELEASE=COMMIT` builds that commit and writes its archives. They are never written again.
package upgrade
