// Package registry serves the schema registry. API implements the REST API of Confluent's registry, and Reader provides
// the same data to other parts of the node, such as Console. Both authorize access to a subject with the ACLs of its
// topic.
//
// Package admin authenticates callers, broker/registry implements the registry's logic, and cluster/schemas stores its
// state.
package registry
