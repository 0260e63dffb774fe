package metastore

import (
	"context"
	"errors"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// successorLook is how often a call that is not answered looks whether another node leads. A leader that hands over in
// order has answered before the first look.
const successorLook = time.Second

var errSucceeded = errors.New("another node leads the metadata quorum, and the one before has not answered")

// whileLeads gives a context that ends once a leader has a successor; its id may be kafka.NoBroker. A host that has
// lost power closes no connection: who asked it would wait for minutes, just when most is to be done.
func (s *Store) whileLeads(ctx context.Context, leader kafka.BrokerID, address string) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var look func()
	look = func() {
		if ctx.Err() != nil {
			return
		}
		if now := s.leader(); now != kafka.NoBroker && now != leader && s.addressOf(now) != address {
			cancel(errSucceeded)
			return
		}
		time.AfterFunc(successorLook, look)
	}
	first := time.AfterFunc(successorLook, look)
	return ctx, func() { first.Stop(); cancel(nil) }
}
