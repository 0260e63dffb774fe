package link

import (
	"fmt"
	"testing"
	"time"
)

func TestALinkCopiesAndAWaitingProducerWritesAfterThePromotion(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			runWith(t, layout{targetNodes: nodes}, func(w *world) {
				w.source.Create("orders", 2)
				w.source.Write("orders", 0, "a")
				w.source.NewEpoch()
				w.link()
				w.source.Write("orders", 0, "b")
				w.awaitCopied("orders")
				w.awaitStates("orders=following")
				sent, producer := make(chan error, 1), w.target.Client()
				go func() { sent <- w.Send(producer, "orders", 0, "d") }()
				time.Sleep(5 * time.Second)
				w.source.Write("orders", 0, "c")
				w.Equal("the promotion", w.promote(), "{[orders] [] [] []}")
				w.Must(<-sent)
				w.Equal("records", w.target.Read("orders"), "0:a 1:b 2:c 3:d")
				batches, err := w.target.batches("orders", 0)
				w.Must(err)
				w.Equal("the epoch has a margin", batches[3].LeaderEpoch() >= batches[2].LeaderEpoch()+1000, true)
				w.Equal("a second promotion", w.promote().Topics, "[orders]")
				w.Equal("state", w.status().State, "open")
			})
		})
	}
}
