// Package lease renews the reservation of an upload id for as long as the upload takes. Segment uploads and rewrites
// use it. An upload is canceled at most one upload deadline after the metadata last confirmed its reservation; garbage
// collection and erasure rely on that bound, so an object that is stored later is reported for deletion. The package
// never reserves or commits an id.
package lease
