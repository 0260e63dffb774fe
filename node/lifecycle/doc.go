// Package lifecycle runs the components of a node and stops them in the reverse order of their start. It records the
// first failure, which shuts the node down. It does not depend on any particular component.
package lifecycle
