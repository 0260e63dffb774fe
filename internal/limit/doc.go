// Package limit bounds the use of shared resources. Gate limits concurrency, Bytes limits the rate of background work,
// and Log limits how often a message is logged. None of them interrupts a caller that it has admitted.
package limit
