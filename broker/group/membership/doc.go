// Package membership provides the parts shared by the group protocols with broker-side assignment: member epochs,
// static members, timers, and changes that are rolled back if their records cannot be appended. The state machines in
// broker/group build on it. It reads no clock, takes no lock and never waits.
package membership
