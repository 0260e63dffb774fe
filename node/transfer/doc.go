// Package transfer copies the objects of a single node to another object store, so that other nodes can join it. The
// node may keep serving. Nothing is deleted in either store, and an interrupted copy resumes where it stopped.
package transfer
