package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/httpapi"
	"github.com/firnlog/firn/internal/clientconfig"
	"github.com/firnlog/firn/internal/httpaddr"
)

const (
	// findPatience is how long one broker may take to say where its HTTP listener is.
	findPatience = 2 * time.Second
	// maxAskedForHTTP bounds the brokers that are asked: what keeps some from telling keeps all.
	maxAskedForHTTP = 6
)

var errNoListener = errors.New("no broker advertises firn's HTTP listener: use --http HOST:PORT")

// foundListener is what a cluster has said of an HTTP listener.
type foundListener struct {
	httpaddr.Place
	cluster string
}

// client speaks to the listener. A password or token goes there only where TLS has proved both who named the address
// and who listens at it.
func (l *foundListener) client(cfg *clientconfig.Config) httpapi.Client {
	client := httpapi.Client{Address: "http://" + l.Address, Cluster: l.cluster, Anonymous: !l.TLS || cfg.TLS == nil}
	if l.TLS {
		client.Address, client.TLS = "https://"+l.Address, cfg.TLS.Clone()
	}
	if client.TLS != nil && l.ServerName != "" {
		client.TLS.ServerName = l.ServerName
	}
	return client
}

// findListener asks the brokers that were named, and then the others. With an error it still tells the cluster.
func findListener(client *Session, cfg *clientconfig.Config) (found foundListener, err error) {
	brokers := append(client.SeedBrokers(), client.DiscoveredBrokers()...)
	var problem error
	for _, broker := range brokers[:min(len(brokers), maxAskedForHTTP)] {
		told, answered := askForListener(client, broker, cfg)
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

func askForListener(client *Session, broker *kgo.Broker, cfg *clientconfig.Config) (
	told foundListener, answered bool,
) {
	ctx, cancel := context.WithTimeout(client.Ctx, findPatience)
	defer cancel()
	response, err := httpaddr.Request().RequestWith(ctx, broker)
	if err != nil {
		return told, false
	}
	told.cluster = response.ClusterID
	var knows bool
	if told.Place, knows = httpaddr.Told(response); knows || len(response.Brokers) == 0 {
		return told, true
	}
	// An older release only has the setting, for those who may read it.
	first := response.Brokers[0]
	described, _ := client.Admin.DescribeBrokerConfigs(ctx, first.NodeID)
	for _, resource := range described {
		for _, setting := range resource.Configs {
			switch value := setting.MaybeValue(); setting.Key {
			case "firn.http.listener":
				if _, port, err := net.SplitHostPort(value); err == nil && port != "0" {
					told.Address = net.JoinHostPort(first.Host, port)
				}
			case "firn.http.security.listener":
				told.TLS = value != "" && cfg.TLS != nil
			}
		}
	}
	return told, true
}
