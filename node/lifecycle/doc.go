// Package lifecycle runs the components of a node and stops them in the reverse order of their start. It keeps the
// first failure, which shuts the node down. The startup stages use it, and it knows none of them.
package lifecycle
