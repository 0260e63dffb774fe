// Package tier implements `firn tier`, which inspects and verifies a cluster's tiered storage through a node's HTTP
// API. The subcommands adopt and copy, which access the bucket directly, are in cmd/firn/node.
package tier
