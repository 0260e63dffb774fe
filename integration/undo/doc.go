// Package undo tests, in fake time, how a cluster hides deleted records and topics and brings them back.
// Its scenarios need the build tag integration.
package undo
