package cli

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/security/clientconfig"
)

// seedHeadStart is how long a bootstrap broker has to respond before the next one is tried as well.
const seedHeadStart = 500 * time.Millisecond

// BrokerTimeout limits the wait for a single broker, so that an unresponsive one does not block the whole command.
const BrokerTimeout = 5 * time.Second

// AskSeeds tries a request on each bootstrap broker in turn, and then on any broker. It starts with the bootstrap
// brokers because kgo might otherwise pick an unresponsive one.
func (s *Session) AskSeeds(request kmsg.Request) (kmsg.Response, error) {
	for _, seed := range s.SeedBrokers() {
		ctx, cancel := context.WithTimeout(s.Ctx, BrokerTimeout)
		response, err := seed.Request(ctx, request)
		cancel()
		if err == nil {
			return response, nil
		}
	}
	return s.Request(s.Ctx, request)
}

// ping waits for the cluster's first response. It removes the bootstrap brokers before the first one that responds,
// because kgo tries them in order, and one that drops packets would use up pingTimeout. The client still uses those
// brokers whenever the metadata lists them.
func (s *Session) ping(cfg *clientconfig.Config, seeds []string) error {
	ctx, cancel := context.WithTimeout(s.Ctx, pingTimeout)
	defer cancel()
	if len(seeds) > 1 {
		first, err := s.firstToRespond(ctx, cfg)
		if first > 0 {
			err = s.UpdateSeedBrokers(seeds[first:]...)
		}
		if err != nil {
			return err
		}
	}
	return s.Ping(ctx)
}

// firstToRespond returns the index of the first bootstrap broker that responds. If none does, it returns a TLS or SASL
// error if there was one, and otherwise the last error.
func (s *Session) firstToRespond(ctx context.Context, cfg *clientconfig.Config) (index int, err error) {
	type result struct {
		index int
		err   error
	}
	var requests sync.WaitGroup
	defer requests.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	seeds := s.SeedBrokers()
	results := make(chan result, len(seeds))
	for started, failed := 0, 0; failed < len(seeds); {
		var next <-chan time.Time
		if i := started; i < len(seeds) {
			requests.Go(func() {
				_, err := seeds[i].Request(ctx, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}})
				results <- result{i, err}
			})
			started, next = started+1, time.After(seedHeadStart)
		}
		select {
		case <-next:
		case r := <-results:
			if r.err == nil {
				return r.index, nil
			}
			failed++
			if err == nil || explainSecurityError(cfg, "", err) == nil {
				err = r.err
			}
		}
	}
	return 0, err
}
