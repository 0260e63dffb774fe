package cli

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// BrokerTimeout is how long one broker that does not respond holds up the results of the others.
const BrokerTimeout = 5 * time.Second

// AskSeeds sends a request to the brokers that the user has named, and then to any: the client's own choice may be a
// broker that does not respond.
func (s *Session) AskSeeds(request kmsg.Request) (kmsg.Response, error) {
	for _, seed := range s.SeedBrokers() {
		ctx, cancel := context.WithTimeout(s.Ctx, BrokerTimeout)
		response, err := seed.Request(ctx, request)
		if cancel(); err == nil {
			return response, nil
		}
	}
	return s.Request(s.Ctx, request)
}
