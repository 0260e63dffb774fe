// Package apitest provides a well-formed request for each API, for tests that send all of them: the authorization tests
// of package api, and the comparison with Apache Kafka. The product does not import it.
package apitest
