// Package jaas reads the value of sasl.jaas.config and JAAS files, for a node's listeners and for the command line. It
// loads no login module, and its errors never quote the text, which holds passwords.
package jaas
