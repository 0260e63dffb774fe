package diagnose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/httpapi"
)

const (
	// requestTimeout limits each request. It is longer than a health check waits for a node that hangs.
	requestTimeout = 12 * time.Second
	// nodesAtOnce limits the memory for responses, and the load on the cluster.
	nodesAtOnce = 16
)

// collector finds the nodes, and adds what they report to the archive.
type collector struct {
	brokers    *cli.BrokerFlag
	server     *cli.HTTPFlag
	listeners  []string // the HTTP listeners that the user has given
	cpuSeconds int

	archive *archive
	cluster string           // the cluster id, if a broker has responded
	nodes   map[string]*node // by directory
}

func (c *collector) node(id int32) *node {
	dir := fmt.Sprintf("node-%d/", id)
	if c.nodes[dir] == nil {
		c.nodes[dir] = &node{id: id}
	}
	return c.nodes[dir]
}

// collect fills the archive. It fails only if no node responds, or if the brokers reject the login.
func (c *collector) collect(ctx context.Context) error {
	c.nodes = map[string]*node{}
	brokersNamed, listener, err := c.server.Configured()
	if err != nil {
		return err
	}
	unreachable := errors.New("no broker was given: use -b HOST:PORT")
	if brokersNamed || listener == "" && len(c.listeners) == 0 {
		unreachable = c.describeCluster(ctx)
	}
	if status := cli.ExitStatus(unreachable); status == cli.ExitUsage || status == cli.ExitDenied {
		return unreachable
	}
	if unreachable != nil {
		c.archive.lacks(gap{Path: "cluster/", Reason: unreachable.Error()})
		if !brokersNamed && len(c.listeners) == 0 { // the node on this machine may still be starting
			listener = cmp.Or(listener, c.server.Address)
		}
	}
	if listener != "" && !slices.Contains(c.listeners, listener) {
		c.listeners = append(c.listeners, listener)
	}
	if err := c.identifyListeners(ctx); err != nil {
		return err
	}
	var nodes errgroup.Group
	nodes.SetLimit(nodesAtOnce)
	for dir, n := range c.nodes {
		nodes.Go(func() error {
			c.collectNode(ctx, dir, n)
			return nil
		})
	}
	_ = nodes.Wait() // failures are gaps in the archive
	return c.failure()
}

// failure returns why the archive has nothing to report, or nil.
func (c *collector) failure() error {
	if c.archive.files > 0 {
		return nil
	}
	var reasons []error
	for _, g := range c.archive.gaps {
		reasons = append(reasons, errors.New(g.Reason))
	}
	return fmt.Errorf("no node responded: %w", errors.Join(reasons...))
}

// describeCluster describes the cluster through the first bootstrap broker that responds. It tries all of them at once,
// because some may hang.
func (c *collector) describeCluster(ctx context.Context) error {
	seeds, err := c.brokers.Seeds()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var first sync.Once
	var attempts sync.WaitGroup
	failures := make([]error, len(seeds))
	for i, seed := range seeds {
		attempts.Go(func() {
			var session *cli.Session
			if session, failures[i] = c.brokers.ConnectTo(ctx, seed); failures[i] != nil {
				return
			}
			defer session.Close()
			first.Do(func() {
				c.describeBrokers(session)
				c.describeQuorum(session)
				c.describeTopics(session)
				cancel()
			})
		})
	}
	attempts.Wait()
	if slices.Contains(failures, nil) {
		return nil
	}
	return errors.Join(failures...)
}

// identifyListeners assigns the given HTTP listeners to nodes. One that does not tell its node id, such as that of a
// starting node, gets a directory of its own.
func (c *collector) identifyListeners(ctx context.Context) error {
	clients := make([]httpapi.Client, len(c.listeners))
	for i, address := range c.listeners {
		var err error
		if clients[i], err = c.server.ClientAt(address); err != nil {
			return err
		}
		clients[i].Cluster = c.cluster
	}
	infos, failures := make([]view.NodeInfo, len(clients)), make([]error, len(clients))
	var asking sync.WaitGroup
	for i := range clients {
		asking.Go(func() { failures[i] = getJSON(ctx, &clients[i], view.PathNode, &infos[i]) })
	}
	asking.Wait()
	for i := range clients {
		if failures[i] == nil {
			c.node(infos[i].ID).http = &clients[i]
		} else {
			c.nodes[fmt.Sprintf("http-%d/", i+1)] = &node{id: unknownID, http: &clients[i]}
		}
	}
	return nil
}
