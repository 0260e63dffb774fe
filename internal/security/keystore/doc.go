// Package keystore builds TLS configurations from Kafka's ssl.* settings. It reads keys and certificates as PEM, PKCS12
// or JKS, detected by content, and formats a certificate's subject as Java does.
//
// A Store is the TLS configuration of one listener, for both directions: it performs handshakes, reloads its files on
// request, and closes connections that it no longer trusts. Clients use Store.Client or ClientConfig. The package never
// listens, dials only through a function that it is given, and never puts a password or key into an error.
package keystore
