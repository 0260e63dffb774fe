// Package registry serves the schema registry: API is the REST API of Confluent's registry, and Reader gives other
// parts of the node the same data, such as Console. They apply the ACLs of topics to subjects.
//
// Package admin authenticates callers, broker/registry makes the decisions, and cluster/schemas stores them.
package registry
