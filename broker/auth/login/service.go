package login

import (
	"context"
	"fmt"
	"log/slog"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

// Options configure a Service.
type Options struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer
	Audit      *audit.Log
	// Network is used to connect to token issuers.
	Network network.Network
	// Listeners holds the configuration of each SASL listener, by listener name.
	Listeners map[string]Config
	// FirstUsers are the bootstrap users, which can authenticate until the metadata contains a user. Nodes need them to
	// fetch the metadata in the first place.
	FirstUsers []access.Credential
}

// Service holds a node's SASL listeners and the SCRAM users that they share.
type Service struct {
	users     *users
	listeners map[string]*Listener
}

// New returns a Service. The caller must pass metadata changes to Apply, and call Run to fetch the token issuers' keys.
func New(options Options) (*Service, error) {
	s := &Service{users: newUsers(options.FirstUsers), listeners: map[string]*Listener{}}
	for name := range options.Listeners {
		listener, err := newListener(options, name, s.users)
		if err != nil {
			return nil, fmt.Errorf("listener %s: %w", name, err)
		}
		s.listeners[name] = listener
	}
	return s, nil
}

// Listener returns the named listener. It returns nil if that listener does not use SASL, or if s is nil.
func (s *Service) Listener(name string) *Listener {
	if s == nil {
		return nil
	}
	return s.listeners[name]
}

// Apply updates the users from an image, and closes the connections of deleted users.
func (s *Service) Apply(img *image.Image, delta image.Delta) {
	for _, session := range s.users.apply(img, delta) {
		session.revoke()
	}
}

// Run periodically fetches the public keys of the token issuers until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	var all sync.WaitGroup
	for _, listener := range s.listeners {
		if listener.keys != nil {
			all.Go(func() { listener.keys.run(ctx) })
		}
	}
	<-ctx.Done()
	all.Wait()
	return nil
}
