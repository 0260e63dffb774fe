//go:build (integration || release) && linux

package upgrade

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/httpapi"
	"github.com/firnlog/firn/integration/launch"
)

// Tables and attachments store absolute paths, and links store addresses. So an archive is opened where it was made:
// in the working directory, which has the same name for every process on Linux, and at fixed ports of a loopback
// address that no other test uses. Only one site can run at a time.
const (
	siteDir   = "/proc/self/cwd"
	siteHost  = "127.0.63.1"
	siteStore = "file://" + siteDir + "/bucket"
	// sourceID names the directory and the ports of the single node that the cluster attaches and links.
	sourceID    = 9
	sourceStore = "file://" + siteDir + "/9/bucket"
)

// The listeners of node N are at these ports plus N.
const clientPort, controllerPort, guestPort, registryPort, httpPort = 21100, 21110, 21120, 21130, 21140

func siteAddress(port, id int) string { return fmt.Sprint(siteHost, ":", port+id) }

// site is a cluster that uses every feature, and the source of its attachment and link. All nodes are processes.
type site struct {
	*user
	source *user
	binary string
	size   int
	guests bool // the nodes start with a SASL listener and an authorizer; HTTP then needs a login too
	backup bool // the continuous backup is on
	nodes  map[int]*launch.Broker
	extra  []string // more settings for the nodes of the cluster

	topics map[string][]string // the values that a reader gets from each topic
	round  int                 // how often the features were advanced
	jobs   []string            // the values that the share group has not finished
}

// newSite changes the working directory, and starts no node.
func newSite(t *testing.T, binary, dir string, size int) *site {
	t.Chdir(dir)
	s := &site{
		user: connect(t, siteAddress(clientPort, 1)), source: connect(t, siteAddress(clientPort, sourceID)),
		binary: binary, size: size, nodes: map[int]*launch.Broker{}, topics: storedTopics(), jobs: unfinishedJobs(),
	}
	t.Cleanup(func() {
		s.client.Close()
		s.source.client.Close()
		for id, node := range s.nodes {
			node.Kill()
			if t.Failed() {
				t.Logf("node %d:\n%s", id, node.Tail())
			}
		}
	})
	return s
}

func (s *site) ids() []int { return []int{1, 2, 3}[:s.size] }

func (s *site) settings(id int) []string {
	settings := slices.Concat(smallNode, []string{
		"firn.tier.roll.ms=1000", "firn.tier.checkpoint.interval.ms=1000", "remote.log.manager.task.interval.ms=200",
		"firn.tier.gc.grace.ms=1000", "firn.http.listener=" + siteAddress(httpPort, id),
	})
	listeners := "listeners=PLAINTEXT://" + siteAddress(clientPort, id)
	if id == sourceID {
		return append(settings, listeners, "firn.object.store="+sourceStore)
	}
	settings = append(settings, s.extra...)
	if s.guests {
		listeners += ",GUESTS://" + siteAddress(guestPort, id)
		settings = append(settings, "sasl.enabled.mechanisms=SCRAM-SHA-256", "super.users=User:ANONYMOUS",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
	} else {
		settings = append(settings, "authorizer.class.name=") // the site has ACLs
	}
	if s.size > 1 {
		var voters []string
		for _, voter := range s.ids() {
			voters = append(voters, fmt.Sprint(voter, "@", siteAddress(controllerPort, voter)))
		}
		listeners += ",CONTROLLER://" + siteAddress(controllerPort, id)
		settings = append(settings, "process.roles=broker,controller", "controller.listener.names=CONTROLLER",
			"controller.quorum.voters="+strings.Join(voters, ","), "default.replication.factor=3")
	}
	return append(settings, listeners, fmt.Sprint("node.id=", id), "firn.object.store="+siteStore,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,GUESTS:SASL_PLAINTEXT",
		"inter.broker.listener.name=PLAINTEXT",
		"firn.registry.listener="+siteAddress(registryPort, id), "firn.attach.poll.ms=200", "firn.link.poll.ms=200",
		"log.cleaner.enable=true", "log.cleaner.backoff.ms=200", "log.cleaner.dedupe.buffer.size=1048576",
		"auto.create.topics.enable=false", "group.streams.initial.rebalance.delay.ms=0",
		"group.streams.session.timeout.ms=600000", "group.streams.max.session.timeout.ms=600000",
		"group.share.min.heartbeat.interval.ms=200", "group.share.heartbeat.interval.ms=200")
}

// start starts nodes, which may wait for each other.
func (s *site) start(ids []int, settings ...string) {
	s.t.Helper()
	started := make([]*launch.Broker, len(ids))
	var starts errgroup.Group
	for i, id := range ids {
		dir := filepath.Join(siteDir, strconv.Itoa(id))
		must(s.t, os.MkdirAll(dir, 0o755))
		starts.Go(func() (err error) {
			started[i], err = launch.Firn{
				Binary: s.binary, Dir: dir, CPU: launch.AnyCPU, Settings: append(s.settings(id), settings...),
			}.Start(s.t.Context())
			return err
		})
	}
	err := starts.Wait()
	for i, node := range started {
		if node != nil {
			s.nodes[ids[i]] = node
		}
	}
	must(s.t, err)
	s.client.Close() // a new client has no outdated metadata
	s.user = connect(s.t, s.broker)
}

// stop shuts nodes down at the same time.
func (s *site) stop(ids ...int) {
	s.t.Helper()
	var stops errgroup.Group
	for _, id := range ids {
		stops.Go(s.nodes[id].Stop)
	}
	must(s.t, stops.Wait())
}

// restore replaces the directories of the cluster, which does not run, with a restore from its bucket.
// The command must exit with a status.
func (s *site) restore(status int) {
	s.t.Helper()
	for _, id := range s.ids() {
		must(s.t, os.RemoveAll(strconv.Itoa(id)))
	}
	delete(s.topics, importedLocalTopic)
	args := []string{"restore", "--data-dir", siteDir + "/1/data"}
	for _, setting := range s.settings(1) {
		args = append(args, "--set", setting)
	}
	s.run(status, "", args...)
	s.start(s.ids())
	s.awaitVoters(s.size)
}

// firn runs a command against the cluster, and returns its standard output.
func (s *site) firn(stdin, line string) string {
	s.t.Helper()
	return s.run(0, stdin, append(strings.Fields(line), "-b", s.broker)...)
}

// firnFails runs a command against the cluster that must exit with a status.
func (s *site) firnFails(status int, line string) {
	s.t.Helper()
	s.run(status, "", append(strings.Fields(line), "-b", s.broker)...)
}

func (s *site) run(status int, stdin string, args ...string) string {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, s.binary, args...)
	cmd.Env = append(cmd.Environ(), "FIRN_PROFILE=none")
	var stderr bytes.Buffer
	cmd.Stdin, cmd.Stderr = strings.NewReader(stdin), &stderr
	out, err := cmd.Output()
	if cmd.ProcessState.ExitCode() != status {
		s.t.Fatalf("firn %s: %v, want exit status %d\n%s%s", strings.Join(args, " "), err, status, out, &stderr)
	}
	return string(out)
}

// awaitShown waits until a document of a node's HTTP API meets a condition.
func awaitShown[T any](s *site, id int, path, what string, holds func(T) bool) {
	s.t.Helper()
	var last any
	met := false
	defer func() {
		if text, _ := json.Marshal(last); !met {
			s.t.Logf("the last response to %s: %s", path, text)
		}
	}()
	s.await(what, func(ctx context.Context) bool {
		var document T
		if err := httpapi.Get(ctx, s.nodes[id].HTTP, path, &document); err != nil {
			if ctx.Err() == nil {
				last = err.Error()
			}
			return false
		}
		last, met = document, holds(document)
		return met
	})
}

// awaitInBucket waits until a node's cluster has uploaded all records, and a checkpoint has all else.
func (s *site) awaitInBucket(u *user, id int) {
	s.t.Helper()
	awaitShown(s, id, view.PathTier, "all records are uploaded", func(status view.TierStatus) bool {
		return !slices.ContainsFunc(status.Partitions, func(p view.TierPartition) bool {
			return !p.Attached && (p.Leader < 0 || p.End < p.LogEnd)
		})
	})
	u.awaitCheckpoints(s.nodes[id].HTTP)
}

// expectHealthy waits until no node reports more than notices. None may ever doubt its bucket.
func (s *site) expectHealthy() {
	s.t.Helper()
	for id := range s.nodes {
		awaitShown(s, id, view.PathHealth, "the cluster is healthy", func(health view.Health) bool {
			if at := slices.IndexFunc(health.Findings, doubtsBucket); at >= 0 {
				s.t.Fatalf("node %d: %+v", id, health.Findings[at])
			}
			return health.Status == view.OK
		})
	}
}
