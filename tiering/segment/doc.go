// Package segment encodes, decodes and verifies segment objects and their keys. A segment object is the permanent form
// of a log's segment in the bucket. The package never decides what to upload and never changes a batch.
//
// The format is specified in tail.go.
package segment
