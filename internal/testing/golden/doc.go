// Package golden compares what a test has generated with a file in the repository. With -rewrite, go test first writes
// the file. Never rewrite the file of a format version that firn has stored. Only tests import this package, and they
// cannot also import datadriven, which defines the same flag.
package golden
