// Package upgrade raises the metadata of an older release to feature.Lowest. Package base runs it before a node opens
// a log or serves a client, so that no other code meets a lower level. Migrations come first, and keep the higher
// level from deleting existing records.
//
// The package changes nothing while nodes of an older release run, and never touches a log or the bucket.
package upgrade
