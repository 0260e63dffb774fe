// Package broker implements `firn broker`, which lists, drains and unregisters brokers. It uses package reassign for
// the reassignments.
package broker
