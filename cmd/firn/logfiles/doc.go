// Package logfiles implements `firn log`, which dumps and verifies log files and bucket objects without a broker. It
// never modifies them.
package logfiles
