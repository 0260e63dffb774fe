// Package protoschema parses, prints and compares Protobuf schemas, given as text or as base64 descriptors. Package
// format uses it, and decoders get their message descriptors from it. An import resolves to a schema reference or a
// built-in file, and is never read from disk.
package protoschema
