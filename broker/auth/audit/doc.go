// Package audit logs denied operations, authentications, reads and administrative changes. Untrusted clients control
// how often these happen, so log volume and memory are bounded: repetitions of a denial or login within a minute are
// counted and reported in one line, and those of a read are left out.
//
// The Kafka, HTTP and controller listeners share one Log. It makes no decisions and is never given a secret.
package audit
