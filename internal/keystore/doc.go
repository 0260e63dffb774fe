// Package keystore makes TLS of Kafka's ssl.* settings. It reads keys and certificates as PEM, PKCS12 or JKS, by their
// content, and names the owner of a certificate as Java does.
//
// A Store is the TLS of one listener of a node, in both directions: it shakes hands, reads its files again when asked,
// and ends the connections that it does not trust any more. The commands use ClientConfig. The package never listens or
// dials, starts no goroutine, and puts no password or key into an error.
package keystore
