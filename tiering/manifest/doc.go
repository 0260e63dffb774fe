// Package manifest finds the remote segment of a partition that contains an offset or a timestamp. The metastore lists
// the newest segments individually. Older ones are sealed into immutable leaf objects, and leaves into manifest nodes,
// with one reference to each in the metastore. So the cost of an upload does not grow with the log, and a lookup loads
// at most one node and one leaf. A Tree is one version of a partition's manifest. Manifests creates trees and caches
// sealed objects. All of tiering uses it, and through it retention and the HTTP API. It verifies every object that it
// loads and never writes: package upload stores what Seal produces.
package manifest
