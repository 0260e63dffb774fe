// Package provider resolves ${PROVIDER:PATH:KEY} in settings, as Kafka's config providers for files, directories and
// the environment do (KIP-297, KIP-993). Nodes and commands use it for the settings that they are started with. It is
// never given a value that a request has brought, and its errors never hold what it has read.
package provider
