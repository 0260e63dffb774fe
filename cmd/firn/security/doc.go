// Package security implements `firn security`, which prints the principal of a certificate. It only reads files, and
// never opens a connection.
package security
