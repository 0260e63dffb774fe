package source

import (
	"slices"
	"sync"
)

// Clients holds a node's client for each link.
type Clients struct {
	options Options

	mu     sync.Mutex
	byName map[string]*Client
	closed bool
}

// NewClients returns an empty set of clients.
func NewClients(options Options) *Clients {
	return &Clients{options: options, byName: map[string]*Client{}}
}

// For returns the shared client of a link, creating the client if necessary. The link must already exist. The caller
// must not close the client.
func (s *Clients) For(link Link) *Client {
	s.mu.Lock()
	defer s.mu.Unlock()
	if client := s.byName[link.Name]; client != nil {
		if client.link.ClusterID == link.ClusterID && slices.Equal(client.link.Addresses, link.Addresses) {
			return client
		}
		client.Close()
	}
	client := New(s.options, link)
	client.closed = s.closed
	s.byName[link.Name] = client
	return client
}

// Keep closes and removes the clients of the links for which keep returns false.
func (s *Clients) Keep(keep func(name string) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, client := range s.byName {
		if !keep(name) {
			client.Close()
			delete(s.byName, name)
		}
	}
}

// Close closes all clients.
func (s *Clients) Close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.Keep(func(string) bool { return false })
}
