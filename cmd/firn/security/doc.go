// Package security is `firn security`: it tells which principal a certificate stands for. It reads files and connects
// to nothing.
package security
