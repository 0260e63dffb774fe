// Package consume implements `firn consume`, which prints records from brokers or directly from the bucket.
//
// `firn bench` and `firn export` reuse its code for reading.
package consume
