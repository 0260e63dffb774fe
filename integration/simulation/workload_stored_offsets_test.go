//go:build integration

package simulation

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// storedOffsets is a program that keeps its offsets in its own database, without leader epochs. It never goes back.
func storedOffsets(a *actor) {
	r := &offsetStorer{committedOnly: a.random.IntN(2) == 0, consumed: map[*partition]*consumption{}}
	a.work(func(a *actor) {
		client := a.rawClient()
		defer client.Close()
		for ; !a.over(); time.Sleep(upTo(a.random, 600*time.Millisecond)) {
			_ = r.poll(a, client, oneOf(a.random, a.sharedPartitions()...)) // it is traced
			// Sometimes the program is down, while the logs may lose records and grow again.
			if a.random.IntN(30) == 0 {
				time.Sleep(upTo(a.random, 10*a.session))
			}
		}
	})
	a.on(checking, func(a *actor) {
		client := a.rawClient()
		defer client.Close()
		for _, p := range a.sharedPartitions() {
			log := a.readCommitted(p)
			a.within(time.Minute, fmt.Sprint("the reader reaches the end of ", p), func() error {
				for r.of(p).position() < log.end {
					if err := r.poll(a, client, p); err != nil {
						return err
					}
				}
				return nil
			})
			a.sampleReplicas()
			r.of(p).expectNoSkip(a, p, log)
		}
	})
}

type offsetStorer struct {
	committedOnly bool
	consumed      map[*partition]*consumption
}

func (r *offsetStorer) of(p *partition) *consumption {
	if r.consumed[p] == nil {
		r.consumed[p] = newConsumption()
	}
	return r.consumed[p]
}

// poll returns an error unless the position has moved. Beyond the end of the log, it waits for the log to grow.
func (r *offsetStorer) poll(a *actor, client *rawClient, p *partition) error {
	c, asked := r.of(p), time.Now()
	from := c.position()
	got, err := client.fetch(a, p, from, r.committedOnly, false)
	if err == nil {
		p.judge(a, got.contents)
		c.advance(got.end, asked, got.records...)
	} else if errors.Is(err, kerr.OffsetOutOfRange) {
		var start int64
		if start, _, err = client.listOffset(p, earliestOffset); err == nil {
			p.judgeLogStart(a, start, "for a reader")
			c.advance(start, asked)
		}
	}
	if err == nil && c.position() == from {
		return fmt.Errorf("there is nothing at offset %d", from)
	}
	return err
}
