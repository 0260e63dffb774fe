package cli

import (
	"context"
	"errors"
	"syscall"
	"time"
)

const (
	// failOverPatience is longer than a cluster with the default broker.session.timeout.ms takes to replace a dead broker.
	failOverPatience = 15 * time.Second
	// failOverPause lets the metadata that the client has kept expire.
	failOverPause = 500 * time.Millisecond
)

// PastFailOver asks again while the cluster names a broker that refuses connections. kgo does not, although another
// replica is about to lead.
func (s *Session) PastFailOver(ask func() error) error {
	alone := len(s.DiscoveredBrokers()) == 1
	for begun := time.Now(); ; {
		if err := ask(); alone || !errors.Is(err, syscall.ECONNREFUSED) || time.Since(begun) >= failOverPatience {
			return err
		}
		select {
		case <-s.Ctx.Done():
			return context.Cause(s.Ctx)
		case <-time.After(failOverPause):
		}
	}
}
