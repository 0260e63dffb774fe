// Package cgroup reports the memory and CPU limits that Linux control groups place on this process: those of its
// container or service, and of their parents. A node reads them at startup. The package changes nothing.
package cgroup
