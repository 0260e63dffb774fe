// Package indexer writes the indexes of topics that have firn.index, for the partitions that this broker leads. One
// task builds them one at a time, the newest segment first, from the local log if possible and otherwise from the
// bucket at a limited rate.
//
// It keeps no metadata: a new leader finds the existing indexes by listing. Uploads and rewrites never wait for it.
package indexer
