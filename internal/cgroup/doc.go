// Package cgroup reports how much memory and processor time Linux control groups leave to this process: those of its
// container or service, and those around them. It is asked when a node starts, and only reads.
package cgroup
