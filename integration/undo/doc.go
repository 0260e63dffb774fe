// Package undo tests, in fake time, how a cluster hides deleted records and topics and brings them back.
// All but its quick scenarios need the build tag integration.
package undo
