package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/cmd/firn/cli"
)

const (
	// mostDevBrokers is the maximum for --brokers. It is small enough for a laptop, and keeps the port ranges from
	// overlapping.
	mostDevBrokers = 9
	// devReplicas is the default replication factor of `firn dev`, given enough brokers. It matches the usual production
	// value.
	devReplicas = 3
	// devControllerPorts is added to a broker's Kafka port to get its controller port.
	devControllerPorts = 100
	// devHost is the address of all listeners, so that only local clients can connect.
	devHost = "127.0.0.1"
	// usualRegistryPort is the conventional port of a schema registry.
	usualRegistryPort = 8081
)

// devSettings are the settings that `firn dev` manages itself. --set cannot change them.
var devSettings = []string{
	"node.id", "broker.id", "process.roles", "controller.quorum.voters", "controller.quorum.bootstrap.servers",
	"controller.listener.names", "listeners", "advertised.listeners", "listener.security.protocol.map",
	"inter.broker.listener.name", "firn.http.listener", "firn.object.store", "firn.data.dir", "metadata.log.dir",
	"log.dir", "log.dirs", "firn.registry.listener",
}

// devCluster is a cluster whose brokers are all in this process.
type devCluster struct {
	brokers        int
	dir            string
	port, httpPort int
	registryPort   int
	settings       []string
}

// check validates the flags.
func (c *devCluster) check() error {
	if c.brokers < 1 || c.brokers > mostDevBrokers {
		return fmt.Errorf("--brokers %d: must be between 1 and %d", c.brokers, mostDevBrokers)
	}
	for _, flag := range []struct {
		name        string
		port, above int
	}{{"--port", c.port, devControllerPorts}, {"--http-port", c.httpPort, 0}} {
		if last := 1<<16 - flag.above - c.brokers; flag.port < 1 || flag.port > last {
			return fmt.Errorf("%s %d: must be between 1 and %d", flag.name, flag.port, last)
		}
	}
	for _, taken := range []int{c.port, c.port + devControllerPorts} {
		if c.httpPort > taken-c.brokers && c.httpPort < taken+c.brokers {
			return fmt.Errorf("--http-port %d: ports %d to %d are used by the Kafka or controller listeners", c.httpPort, taken,
				taken+c.brokers-1)
		}
	}
	if c.registryPort < 0 || c.registryPort >= 1<<16 {
		return fmt.Errorf("--registry-port %d: must be between 0 and 65535", c.registryPort)
	}
	for _, setting := range c.settings {
		if name, _, _ := strings.Cut(setting, "="); slices.Contains(devSettings, strings.TrimSpace(name)) {
			return fmt.Errorf("--set %s: the command sets %s separately for each broker", setting, name)
		}
	}
	return nil
}

func devAddress(port int) string { return net.JoinHostPort(devHost, strconv.Itoa(port)) }

func (c *devCluster) brokerDir(id int) string {
	return filepath.Join(c.dir, fmt.Sprintf("broker-%d", id))
}

// config returns one broker's configuration. It applies --set, but reads no settings from config files or the
// environment.
func (c *devCluster) config(id int) (firn.Config, error) {
	bucket, err := filepath.Abs(filepath.Join(c.dir, "bucket"))
	if err != nil {
		return firn.Config{}, fmt.Errorf("--data-dir: %w", err)
	}
	var voters []string
	for voter := 1; voter <= c.brokers; voter++ {
		voters = append(voters, fmt.Sprintf("%d@%s", voter, devAddress(c.port+devControllerPorts+voter-1)))
	}
	replicas := min(c.brokers, devReplicas)
	set := append([]string{
		"firn.backup.interval.ms=0", // no backup by default, because the bucket is on the same disk
		fmt.Sprint("default.replication.factor=", replicas), fmt.Sprint("min.insync.replicas=", max(replicas-1, 1)),
		fmt.Sprint("offsets.topic.replication.factor=", replicas),
		fmt.Sprint("transaction.state.log.replication.factor=", replicas),
		"group.initial.rebalance.delay.ms=0", // start a new group's first rebalance without waiting for more members
		"group.streams.initial.rebalance.delay.ms=0",
	}, c.settings...)
	set = append(set,
		fmt.Sprintf("node.id=%d", id), "process.roles=broker,controller",
		"controller.quorum.voters="+strings.Join(voters, ","), "controller.listener.names=CONTROLLER",
		fmt.Sprintf("listeners=PLAINTEXT://%s,CONTROLLER://%s", devAddress(c.port+id-1),
			devAddress(c.port+devControllerPorts+id-1)),
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
		"inter.broker.listener.name=PLAINTEXT", "firn.http.listener="+devAddress(c.httpPort+id-1),
		// Every broker runs a schema registry, so that commands can find one through any broker.
		"firn.registry.listener="+devAddress(0),
		"firn.object.store="+(&url.URL{Scheme: "file", Path: filepath.ToSlash(bucket)}).String(),
	)
	return firn.LoadConfig(firn.Sources{
		DataDir: c.brokerDir(id), Set: set, MemoryBytes: findMemory().bytes() / int64(c.brokers),
		Processors: runtime.GOMAXPROCS(0) / c.brokers,
	})
}

// start starts all brokers and returns once they are all serving clients.
func (c *devCluster) start(ctx context.Context, logger *slog.Logger, level *slog.LevelVar) ([]*firn.Node, error) {
	configs := make([]firn.Config, c.brokers)
	for i := range configs {
		var err error
		if configs[i], err = c.config(i + 1); err != nil {
			return nil, err
		}
	}
	configs[0].RegistryListener = c.registryAddress(ctx)
	if err := c.checkPorts(ctx); err != nil {
		return nil, err
	}
	if err := c.makeBrokerDirs(); err != nil {
		return nil, err
	}
	nodes := make([]*firn.Node, c.brokers)
	starts, startCtx := errgroup.WithContext(ctx)
	for i := range nodes { // in parallel, because no node is ready without a quorum
		starts.Go(func() error {
			node, err := startNode(startCtx, configs[i], firn.Dependencies{Logger: logger.With("node", i+1), LogLevel: level})
			if err != nil {
				return fmt.Errorf("start broker %d: %w", i+1, err)
			}
			nodes[i] = node
			return nil
		})
	}
	if err := starts.Wait(); err != nil {
		return nil, errors.Join(err, stopDev(context.WithoutCancel(ctx), nodes))
	}
	return nodes, nil
}

// registryAddress returns the address for the first broker's schema registry. It uses --registry-port, or port 0 if
// that port is busy or belongs to another listener of the cluster.
func (c *devCluster) registryAddress(ctx context.Context) string {
	for _, first := range []int{c.port, c.port + devControllerPorts, c.httpPort} {
		if c.registryPort >= first && c.registryPort < first+c.brokers {
			return devAddress(0)
		}
	}
	return usualOrFree(ctx, devAddress(c.registryPort))
}

// checkPorts checks that the Kafka, controller and HTTP ports are free before any broker starts. Otherwise a broker
// that failed to bind would leave the remaining brokers waiting for it.
func (c *devCluster) checkPorts(ctx context.Context) error {
	for _, ports := range []struct {
		first int
		flag  string
	}{{c.port, "--port"}, {c.port + devControllerPorts, "--port"}, {c.httpPort, "--http-port"}} {
		for port := ports.first; port < ports.first+c.brokers; port++ {
			listener, err := new(net.ListenConfig).Listen(ctx, "tcp", devAddress(port))
			if err != nil {
				return fmt.Errorf("port %d is not available: stop the process that uses it, such as another firn or Kafka, or "+
					"choose other ports with %s: %w", port, ports.flag, err)
			}
			if err := listener.Close(); err != nil {
				return err
			}
		}
	}
	return nil
}

// makeBrokerDirs creates a directory for each broker. It fails if an earlier run used a different number of brokers.
func (c *devCluster) makeBrokerDirs() error {
	before, err := filepath.Glob(filepath.Join(c.dir, "broker-*"))
	if err != nil {
		return fmt.Errorf("--data-dir %s: %w", c.dir, err)
	}
	if len(before) != 0 && len(before) != c.brokers {
		return fmt.Errorf("%s contains a cluster with --brokers %d: start it with that number, use another --data-dir, or "+
			"remove %s to start over", c.dir, len(before), c.dir)
	}
	for id := 1; id <= c.brokers; id++ {
		if err := os.MkdirAll(c.brokerDir(id), 0o750); err != nil {
			return fmt.Errorf("--data-dir: %w", err)
		}
	}
	return nil
}

// waitForDev blocks until ctx is done or a broker fails. It returns an error only if a broker fails.
func waitForDev(ctx context.Context, nodes []*firn.Node) error {
	waits, ctx := errgroup.WithContext(ctx)
	for i, node := range nodes {
		waits.Go(func() error {
			select {
			case <-ctx.Done():
				return nil
			case <-node.Failed():
				return fmt.Errorf("broker %d failed", i+1)
			}
		})
	}
	return waits.Wait()
}

// stopDev shuts the running brokers down cleanly and in parallel. If they stopped one by one, the last would wait for
// a quorum that no longer exists.
func stopDev(ctx context.Context, nodes []*firn.Node) error {
	ctx, done := context.WithTimeout(ctx, stopTimeout)
	defer done()
	errs := make([]error, len(nodes))
	var stops errgroup.Group
	for i, node := range nodes {
		if node == nil {
			continue
		}
		stops.Go(func() error {
			if err := node.Stop(ctx); err != nil {
				errs[i] = fmt.Errorf("broker %d: %w", i+1, err)
			}
			return nil
		})
	}
	return errors.Join(stops.Wait(), errors.Join(errs...))
}

// devResult describes the running cluster.
type devResult struct {
	DataDir  string      `json:"data_dir"`
	Brokers  []devBroker `json:"brokers"`
	Console  string      `json:"console"`
	Registry string      `json:"registry"`
}

// devBroker holds a broker's id and client addresses.
type devBroker struct {
	ID    int    `json:"id"`
	Kafka string `json:"kafka"`
	HTTP  string `json:"http"`
}

func (c *devCluster) describe(nodes []*firn.Node) *devResult {
	result := &devResult{DataDir: c.dir, Console: nodes[0].ConsoleURL(), Registry: "http://" + nodes[0].RegistryAddr()}
	for i, node := range nodes {
		result.Brokers = append(result.Brokers, devBroker{ID: i + 1, Kafka: node.Addr(), HTTP: node.HTTPAddr()})
	}
	return result
}

// WriteText prints a line for each broker, then the data directory and the URLs of the schema registry and the console.
func (r *devResult) WriteText(w io.Writer) error {
	var rows [][]string
	for _, broker := range r.Brokers {
		rows = append(rows, []string{strconv.Itoa(broker.ID), broker.Kafka, "http://" + broker.HTTP})
	}
	if err := cli.Table(w, []string{"BROKER", "KAFKA", "HTTP"}, rows); err != nil {
		return err
	}
	dir, err := filepath.Abs(r.DataDir)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(w, "\nThe data: %s (remove it to start over)\nThe schema registry: %s\nThe console: %s\n",
		dir, r.Registry, r.Console)
	return err
}
