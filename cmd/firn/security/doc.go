// Package security implements the commands that control access: `firn user`, `firn acl` and `firn quota`. It also
// implements `firn security`, which prints the principal of a certificate and never opens a connection. The package has
// no authorization logic, and never takes a password as an argument.
package security
