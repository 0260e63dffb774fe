package importer

import (
	"fmt"
	"strings"

	"github.com/firnlog/firn/internal/breakage"
)

// findLosses compares each page with the log.
func (j *job) findLosses(p *producer, pages []*page) ([]loss, error) {
	losses := make([]loss, len(pages))
	err := p.ask("compare the position with the log", func() (err error) {
		a := p.newAudit()
		for i, g := range pages {
			if g.committed.Records > 0 && !breakage.ImportTrustsPosition {
				if losses[i], err = a.findLoss(g.ledger, j.topic.partitions); err != nil {
					return err
				}
				p.alive()
			}
		}
		return nil
	})
	return losses, err
}

// checkLosses verifies that the topic still has the records of the pages. If all records of a page are lost, it resets
// the page so that its files are imported again. A partial loss is an error.
func (j *job) checkLosses(p *producer, pages []*page) error {
	losses, err := j.findLosses(p, pages)
	if err != nil {
		return err
	}
	var cause string
	var groups []string
	var torn []*input
	for i, g := range pages {
		switch found := losses[i]; {
		case found.whole:
			j.noteOnce(fmt.Sprintf("%s: the topic has lost all %d records of earlier runs, so they are sent again",
				namesOf(g.users(), 3), g.committed.Records))
			g.reset()
		case found.cause != "":
			cause, groups, torn = found.cause, append(groups, g.group), append(torn, g.users()...)
		case found.doubt:
			j.noteOnce("the position of an earlier release does not show whether an unclean election has lost its records")
		}
	}
	if cause == "" {
		return nil
	}
	repeat, flags := "repeat this command", ""
	if j.found == connectLayout || j.found == dumpLayout { // the deleted pages may be the only ones that know the layout
		flags = " --layout " + string(j.found)
	}
	if len(j.topic.restoredEpochs) > 0 { // no position accounts for the kept records then
		flags += " --allow-duplicates"
	}
	if flags != "" {
		repeat += " with" + flags
	}
	return fmt.Errorf("%s: %s. To send all their rows again, which repeats those that the topic has kept, run "+
		"`firn group delete %s` and %s. Otherwise omit these files, or import into a new topic",
		namesOf(torn, pageFiles), cause, strings.Join(groups, " "), repeat)
}

// reset forgets the progress of all files in the page.
func (g *page) reset() {
	g.committed, g.marks = position{}, nil
	for _, e := range g.entries {
		e.progress = (progress{})
		if e.user != nil {
			e.user.begin()
		}
	}
}

// namesOf lists up to limit inputs: the first ones and the last.
func namesOf(inputs []*input, limit int) string {
	var names []string
	for i, in := range inputs {
		switch {
		case i < limit-1 || i == len(inputs)-1:
			names = append(names, in.name)
		case i == limit-1:
			names = append(names, fmt.Sprintf("%d more", len(inputs)-limit))
		}
	}
	return strings.Join(names, ", ")
}
