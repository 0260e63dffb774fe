package report

import (
	"context"
	"sync"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore"
)

// Nodes asks all brokers, and the controller where that is no broker: it writes the checkpoints and verifies the
// bucket.
type Nodes struct {
	Self     kafka.BrokerID
	Brokers  rpc.Brokers
	Metadata *metastore.Store
}

// Serve has this node answer a kind of question as a broker and as the controller.
func (n *Nodes) Serve(kind byte, duty rpc.Duty) {
	n.Brokers.Serve(kind, duty)
	n.Metadata.Serve(kind, duty)
}

// askAll has an answer for each broker, and for a controller that is none if it gives one.
func (n *Nodes) askAll(ctx context.Context, kind byte, question []byte) []rpc.Answer {
	ctx, cancel := context.WithTimeout(ctx, rpc.Patience)
	defer cancel()
	img := n.Metadata.Image()
	controller := rpc.Answer{Broker: img.Controller, Err: kafka.NotController}
	var asking sync.WaitGroup
	if _, isBroker := img.Broker(img.Controller); !isBroker && img.Controller != n.Self &&
		img.Controller != kafka.NoBroker {
		asking.Go(func() { controller.Bytes, controller.Err = n.Metadata.Ask(ctx, kind, question) })
	}
	answers := n.Brokers.AskAll(ctx, kind, question)
	asking.Wait()
	if controller.Err == nil {
		answers = append(answers, controller)
	}
	return answers
}
