// Package protoschema parses, prints and compares Protobuf schemas, given as text or as base64 descriptors. Package
// format uses it, and decoders take its descriptors. An import is a reference or a built-in file, and is never read
// from a disk.
package protoschema
