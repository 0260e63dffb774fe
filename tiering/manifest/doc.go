// Package manifest finds the remote segment of a partition that contains an offset or a timestamp. The metastore lists
// the newest segments individually. Older ones are sealed into immutable leaf objects, and leaves into manifest nodes.
// The metastore keeps one reference to each top-level object. So the cost of an upload does not grow with the log, and
// an offset lookup loads at most one node and one leaf. A Tree is one version of a partition's manifest. Manifests
// creates trees and caches sealed objects. The package verifies every object that it loads and never writes: packages
// upload and rewrite store what Seal produces.
package manifest
