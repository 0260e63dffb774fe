//go:build integration

package simulation

// pauseProcess stops a process as SIGSTOP does. Its connections stay open, and it resumes with what it knew before.
func pauseProcess(e *episode) {
	if n := e.victim(e.nodes()); n != nil {
		defer e.afflict(nodePaused, n, nil)()
		n.impair(func(i *impairment) { i.paused = true })
		e.last(n)
		n.impair(func(i *impairment) { i.paused = false })
	}
}
