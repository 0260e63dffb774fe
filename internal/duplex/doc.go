// Package duplex carries concurrent calls in both directions over one stream. A node and its export process use it.
// Both ends run the same binary, so it has no versions. It never reconnects.
package duplex
