//go:build integration

package link

import (
	"fmt"
	"strings"

	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/metastore/image"
)

func (c *cluster) links() link.Client { return c.live().Inspect().Links() }

// link creates the link "old" from the source to the target.
func (w *world) link(edit ...func(*image.Link)) {
	w.Helper()
	spec := image.Link{Name: "old", Bootstrap: w.source.Seeds}
	for _, change := range edit {
		change(&spec)
	}
	_, err := w.target.links().Create(w.Ctx(), spec)
	w.Must(err)
}

func (w *world) promote(topics ...string) link.Promotion {
	w.Helper()
	result, err := w.target.links().Promote(w.Context(), link.Change{Link: "old", Topics: topics})
	w.Must(err)
	return result
}

func (w *world) status() link.Status {
	w.Helper()
	all, err := w.target.links().Status(w.Ctx())
	w.Must(err)
	return all[0]
}

// awaitStates waits until the topics are in states such as "a=following b=open".
func (w *world) awaitStates(want string) {
	w.Helper()
	w.Eventually("the states", func() any {
		all, err := w.target.links().Status(w.Ctx())
		if err != nil {
			return err
		}
		var states []string
		for _, topic := range all[0].Topics {
			states = append(states, fmt.Sprint(topic.Topic, "=", topic.State))
		}
		if got := strings.Join(states, " "); got == want {
			return got
		}
		return fmt.Sprintf("%+v", all[0])
	}, want)
}
