package cli

import (
	"cmp"
	"context"
	"errors"

	"github.com/firnlog/firn/cmd/firn/httpapi"
)

// ConnectTo is like Connect, but with one bootstrap broker, which must belong to the flag's cluster.
func (f *BrokerFlag) ConnectTo(ctx context.Context, address string) (*Session, error) {
	one := *f
	one.Addresses = []string{address}
	return one.Connect(ctx)
}

// Configured returns which addresses the flags, the environment or the client properties give. http is empty if there
// is none for the HTTP listener.
func (f *HTTPFlag) Configured() (brokers bool, http string, err error) {
	cfg, err := f.config.load()
	if err != nil {
		return false, "", err
	}
	if f.given {
		return f.brokers.named(), f.Address, nil
	}
	return f.brokers.named(), cfg.HTTP, nil
}

// ClientAt returns a client for the HTTP listener at an address that the user has given.
func (f *HTTPFlag) ClientAt(address string) (httpapi.Client, error) {
	cfg, err := f.config.load()
	if err != nil {
		return httpapi.Client{}, err
	}
	cfg = f.config.httpConfig(cfg, address)
	client := httpapi.Client{Address: address, TLS: cfg.TLS, Local: onLoopback(address)}
	if cfg.Login != nil {
		client.Authorization = cfg.Login.Authorization
	}
	return client, nil
}

// ClientOfSeed returns a client for the HTTP listener that the broker of a session from ConnectTo advertises.
func (f *HTTPFlag) ClientOfSeed(session *Session) (httpapi.Client, error) {
	cfg, err := f.config.load()
	if err != nil {
		return httpapi.Client{}, err
	}
	told, _ := askForListener(session, session.SeedBrokers()[0])
	if told.Address == "" {
		return httpapi.Client{}, errors.New(cmp.Or(told.Problem, "the broker did not advertise an HTTP listener"))
	}
	client := told.client(cfg)
	if cfg.Login != nil {
		client.Authorization = cfg.Login.Authorization
	}
	return client, nil
}
