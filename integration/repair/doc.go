// Package repair tests, in fake time, how a cluster finds damaged segments, objects and checkpoints, and repairs them
// from an intact copy. Its scenarios need the build tag integration.
package repair
