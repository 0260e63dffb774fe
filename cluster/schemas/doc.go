// Package schemas runs the schema registry on a cluster. A Service builds a registry.State by reading the topic
// _schemas, and sends each change to the topic's leader, which validates and appends it. Each new schema id is first
// reserved in the metadata, so that it is never assigned again even if the log loses records.
//
// Every node has a Service, which loads nothing until it is used. admin/registry serves it to clients and checks their
// permissions; this package does not.
package schemas
