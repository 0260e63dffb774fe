//go:build integration

package simulation

// oneVoter leaves the metadata to one of the brokers, which nobody fences while it restarts.
func oneVoter(a *actor) {
	if a.has("dedicated-controllers") {
		return
	}
	for _, n := range a.voters()[1:] {
		n.voter = false
	}
}
