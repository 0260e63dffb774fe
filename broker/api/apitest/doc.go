// Package apitest builds Kafka requests and inspects responses for tests. It provides a well-formed request for each
// API, and helpers for ACLs and streams groups. The product does not import it.
package apitest
