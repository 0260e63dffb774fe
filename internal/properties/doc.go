// Package properties reads Java properties files as editors save them, maps environment variables to property names,
// and resolves ${PROVIDER:PATH:KEY} like Kafka's file, directory and environment config providers (KIP-297, KIP-993).
// Nodes and commands use it for their startup configuration. It does not validate names, is never given a value from a
// request, and never puts the contents of a file into an error.
package properties
