package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/httpapi"
	"github.com/firnlog/firn/internal/httpaddr"
	"github.com/firnlog/firn/internal/security/clientconfig"
)

const (
	// discoveryTimeout limits the wait for one broker to report the address of its HTTP or schema registry listener.
	discoveryTimeout = 2 * time.Second
	// maxAskedForHTTP limits how many brokers are asked for their HTTP listener. If this many fail, the rest would
	// probably fail for the same reason.
	maxAskedForHTTP = 6
)

var errNoListener = errors.New("no broker advertises firn's HTTP listener: use --http HOST:PORT")

// foundListener is an HTTP listener that a broker advertises, with the cluster id.
type foundListener struct {
	httpaddr.Place
	cluster string
	local   bool // the broker runs on this machine, and has bound the listener's loopback address
}

// client returns a client for the listener. It sends credentials only if TLS authenticates both the listener and the
// broker that advertised it, or if they stay on this machine.
func (l *foundListener) client(cfg *clientconfig.Config) httpapi.Client {
	trusted := l.local || l.TLS && cfg.TLS != nil
	client := httpapi.Client{Address: "http://" + l.Address, Cluster: l.cluster, Anonymous: !trusted}
	if l.TLS {
		client.Address, client.TLS = "https://"+l.Address, cfg.TLS.Clone()
	}
	if client.TLS != nil && l.ServerName != "" {
		client.TLS.ServerName = l.ServerName
	}
	return client
}

// findListener asks the bootstrap brokers, and then the discovered brokers, for an HTTP listener. found.cluster may be
// set even on error.
func findListener(client *Session) (found foundListener, err error) {
	brokers := append(client.SeedBrokers(), client.DiscoveredBrokers()...)
	var problem error
	for _, broker := range brokers[:min(len(brokers), maxAskedForHTTP)] {
		told, answered := askForListener(client, broker)
		switch {
		case told.Address != "":
			return told, nil
		case told.Problem != "" && problem == nil:
			problem = fmt.Errorf("the broker is reachable, but %s; use --http HOST:PORT to give another address", told.Problem)
		}
		if answered {
			found.cluster = told.cluster
		}
	}
	return found, cmp.Or(context.Cause(client.Ctx), problem, errNoListener)
}

func askForListener(client *Session, broker *kgo.Broker) (told foundListener, answered bool) {
	ctx, cancel := context.WithTimeout(client.Ctx, discoveryTimeout)
	defer cancel()
	response, err := httpaddr.Request().RequestWith(ctx, broker)
	if err != nil {
		return told, false
	}
	told.cluster = response.ClusterID
	told.Place, _ = httpaddr.PlaceFrom(response)
	told.local = client.ends.sameMachine(told.Place)
	return told, true
}
