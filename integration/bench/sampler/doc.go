// Package sampler reads from /proc a process's CPU time, memory, context switches and system calls. It also reads what
// the rest of the machine did in that time, to detect a disturbed measurement. integration/bench uses it. It knows no
// broker, and needs Linux.
package sampler
