// Package lease keeps the reservation of an upload id alive for as long as its upload takes. Uploads and rewrites use
// it. An upload ends at most one upload deadline after the metadata last confirmed it, which garbage collection and
// erasure rely on. The package never reserves or commits an id.
package lease
