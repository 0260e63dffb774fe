// Package certtest makes CAs, certificates and stores for tests and the bench. Keys are ECDSA and new each time.
// Certificates hold from 1999 to 2099, and so in a synctest bubble, too. Whatever fails panics. The product never uses
// the package.
package certtest
