// Package tier implements `firn tier`, which inspects and verifies a cluster's tiered storage. It calls a node's HTTP
// API and never reads the bucket directly.
package tier
