//go:build integration

package simulation

import "github.com/firnlog/firn/integration/machine"

const (
	firstLogDirectory  = machine.DataDir + "/log"
	secondLogDirectory = machine.DataDir + "/log2"
)

// twoDirectories gives each broker a second log directory.
func twoDirectories(a *actor) { a.set("log.dirs=" + firstLogDirectory + "," + secondLogDirectory) }

func (s *simulation) logDirectories() []string {
	if s.has("two-directories") {
		return []string{firstLogDirectory, secondLogDirectory}
	}
	return []string{firstLogDirectory}
}
