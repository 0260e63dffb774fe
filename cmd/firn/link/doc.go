// Package link is `firn link`, which manages cluster links through the HTTP API. It never connects to a link's source:
// the nodes do, with their own credentials.
package link
