// Package share serves share groups (KIP-932) on partition leaders: sessions, record locks, acknowledgements and dead
// letters. It runs a window.Window for each group and partition, and stores its state at the group's coordinator.
// Package api calls it for ShareFetch and ShareAcknowledge. It knows nothing of membership or assignments.
package share
