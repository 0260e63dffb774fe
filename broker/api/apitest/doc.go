// Package apitest has a well-formed request of each API, for tests that ask all of them: those of rights in package
// api, and the comparison with Apache Kafka. The product does not import it.
package apitest
