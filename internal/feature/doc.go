// Package feature names what each feature level enables. A constant is the lowest level at which a cluster may use a
// format, an RPC or a setting that older releases do not know. It never changes once it is released.
//
// The package does not know a cluster's level: ask the metadata image, with Image.Supports.
package feature
