// Package certtest creates CAs, certificates and stores for tests and benchmarks. Keys are ECDSA and generated each
// time. Certificates are valid from 1999 to 2099, which includes the time in a synctest bubble. Any failure panics. The
// product never uses the package.
package certtest
