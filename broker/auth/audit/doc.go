// Package audit logs denied operations, authentications and changes of permissions. Untrusted clients control how often
// these happen, so lines and memory are bounded: repetitions within a minute are counted and reported in one line.
//
// The Kafka, HTTP and controller listeners share one Log. It makes no decisions and is never given a secret.
package audit
