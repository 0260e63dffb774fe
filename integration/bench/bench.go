//go:build linux

package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
	"github.com/firnlog/firn/integration/launch"
)

// bench is a run of some rows.
type bench struct {
	options options
	events  replay.Events
	out     io.Writer
	dir     string // everything that is written, but for the results
	began   time.Time
	brokers map[brokerKind]*running
	beside  []int // processes that belong to a row, besides the brokers
	topics  int   // made until now; each has a name of its own
	folders int
	// clusterSettings are those of the clusters among the brokers.
	clusterSettings []string
	// foreign is what others used of the machine during each measurement of the row.
	foreign []float64
	// subjectOnly says that the row's own base is not needed: the earlier firn takes its place.
	subjectOnly bool
	// env is added to the environment of each firn that the row starts.
	env []string
	// distant is nil unless the last row has used it.
	distant *distantStore
}

// brokerKind names a broker that rows share.
type brokerKind string

const (
	apacheKafka brokerKind = "kafka"
	// firnOS is in durability class A, firnAuto is what a user gets.
	firnOS   brokerKind = "firn-os"
	firnAuto brokerKind = "firn-auto"
	// The same of an earlier firn, which may take Kafka's place.
	earlierOS   brokerKind = "earlier-os"
	earlierAuto brokerKind = "earlier-auto"
)

// rival is what a firn is compared with: Kafka, or the same of an earlier commit.
func (b *bench) rival(kind brokerKind) brokerKind {
	switch {
	case b.options.earlier == "":
		return apacheKafka
	case kind == firnAuto:
		return earlierAuto
	}
	return earlierOS
}

// running is a broker, or a cluster, with a client of it.
type running struct {
	*launch.Broker                  // the first of nodes
	nodes          []*launch.Broker // by their ids, from 1
	// startNode starts a node of a cluster again, by its place in nodes.
	startNode func(ctx context.Context, i int) (*launch.Broker, error)
	// topic is the one that the failover rows keep on a cluster, with so many partitions.
	topic      string
	partitions int

	kind    brokerKind
	started time.Time
	warmed  time.Duration // by all rows
	client  *kgo.Client
	admin   *kadm.Client
	tls     *tls.Config // of the load; nil without
	caFile  string      // the CA certificate, for clients in other processes
}

func (b *bench) say(format string, args ...any) {
	fmt.Fprintf(b.out, "%6.0f s  %s\n", time.Since(b.began).Seconds(), fmt.Sprintf(format, args...))
}

// row runs a row. What goes wrong is its result.
func (b *bench) row(ctx context.Context, e entry) report.Result {
	began := time.Now()
	b.foreign = nil
	if e.Section != report.DistantSection {
		b.dropDistant()
	}
	result, err := e.run(ctx, b)
	if err != nil {
		result.Failed = b.anonymous(err)
		b.stopAll() // whatever state they are in
	}
	result.Taken, result.Seconds = began.UTC().Format(time.DateOnly), time.Since(began).Round(time.Second).Seconds()
	if foreign, ok := report.SpreadOf(b.foreign); ok {
		result.Foreign = foreign.Median
	}
	return result
}

// measure runs a row. Where an earlier firn takes part, a row that is not about Kafka runs with either of them, one
// after the other, and shows their figures beside each other.
func (b *bench) measure(ctx context.Context, e entry) report.Result {
	b.subjectOnly = b.options.earlier != "" && e.Base != "Kafka"
	result := b.row(ctx, e)
	if !b.subjectOnly {
		return result
	}
	b.stopAll()
	firn := b.options.firn
	b.options.firn = b.options.earlier
	earlier := b.row(ctx, e)
	b.stopAll()
	b.options.firn = firn
	if result.Failed != "" || earlier.Failed != "" {
		result.Failed = cmp.Or(result.Failed, "the earlier firn: "+earlier.Failed)
		return result
	}
	for i := range min(len(result.Blocks), len(earlier.Blocks)) {
		result.Blocks[i].Base = earlier.Blocks[i].Subject
	}
	result.Foreign = max(result.Foreign, earlier.Foreign)
	return result
}

// anonymous is an error as a page can show it, without the paths of this machine.
func (b *bench) anonymous(err error) string {
	o := b.options
	paths := strings.NewReplacer(b.dir, "DIR", o.firn, "firn", cmp.Or(o.earlier, o.firn), "firn",
		cmp.Or(o.kafkaLib, o.firn), "LIB", cmp.Or(o.versitygw, o.firn), "versitygw",
		cmp.Or(o.rdkafka, o.firn), "rdkafka_performance")
	text := paths.Replace(err.Error())
	const shown = 400 // the end of a log says more than its begin
	if len(text) > shown {
		text = text[:shown/2] + " … " + text[len(text)-shown/2:]
	}
	return strings.ToValidUTF8(text, "")
}

// folder is a new one.
func (b *bench) folder(name string) (string, error) {
	b.folders++
	dir := filepath.Join(b.dir, name+"-"+strconv.Itoa(b.folders))
	return dir, os.Mkdir(dir, 0o755)
}

// broker is one that is shared between rows; it is started when it is first asked for.
func (b *bench) broker(ctx context.Context, kind brokerKind) (*running, error) {
	if kind == apacheKafka { // a second one for the steady rows would have to be warmed again
		return b.brokerWith(ctx, kind, kind, retainOften, "log.initial.task.delay.ms=1000")
	}
	return b.brokerWith(ctx, kind, kind)
}

// brokerWith is one with settings, shared under a name.
func (b *bench) brokerWith(ctx context.Context, name, kind brokerKind, settings ...string) (*running, error) {
	return b.shared(name, func(dir string) (*running, error) { return b.start(ctx, kind, dir, settings...) })
}

// shared finds what runs under a name, or starts it in a new folder.
func (b *bench) shared(name brokerKind, start func(dir string) (*running, error)) (*running, error) {
	if r, ok := b.brokers[name]; ok {
		return r, nil
	}
	dir, err := b.folder(string(name))
	if err != nil {
		return nil, err
	}
	r, err := start(dir)
	if err != nil {
		return nil, err
	}
	b.brokers[name] = r
	return r, nil
}

// start starts a broker of a kind on the data in a folder.
func (b *bench) start(ctx context.Context, kind brokerKind, dir string, settings ...string) (*running, error) {
	started, err := b.launch(ctx, kind, dir, launch.Member{}, settings...)
	if err != nil {
		return nil, err
	}
	return connect(kind, started)
}

// launch starts the process of a node.
func (b *bench) launch(
	ctx context.Context, kind brokerKind, dir string, member launch.Member, settings ...string,
) (*launch.Broker, error) {
	switch kind {
	case apacheKafka:
		kafka := b.kafka(dir)
		kafka.Member, kafka.Settings = member, append(kafka.Settings, settings...)
		return kafka.Start(ctx)
	case firnOS, earlierOS:
		settings = append(settings, "firn.log.flush.policy=os")
	}
	firn := b.firn(kind, dir, settings)
	firn.Member = member
	return firn.Start(ctx)
}

// deleteSoon makes the files of a topic go soon after the topic. Kafka asks itself that often what is to be deleted.
const deleteSoon = "log.segment.delete.delay.ms=500"

// noBackup is in the environment, because earlier releases reject an unknown setting on the command line.
const noBackup = "FIRN_BACKUP_INTERVAL_MS=0"

func (b *bench) firn(kind brokerKind, dir string, settings []string) launch.Firn {
	binary := b.options.firn
	if kind == earlierOS || kind == earlierAuto {
		binary = b.options.earlier
	}
	return launch.Firn{
		Binary: binary, Dir: dir, CPU: b.options.brokerCPU, Settings: append([]string{deleteSoon}, settings...),
		Env: append([]string{noBackup}, b.env...),
	}
}

func (b *bench) kafka(dir string) launch.Kafka {
	return launch.Kafka{
		Lib: b.options.kafkaLib, Dir: dir, CPU: b.options.brokerCPU, Java: launch.StartScript(),
		// A node alone cannot have the three replicas of the defaults.
		Settings: []string{deleteSoon, "offsets.topic.replication.factor=1", "group.initial.rebalance.delay.ms=0",
			"transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
			"share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1",
			"group.share.min.heartbeat.interval.ms=500", "group.share.heartbeat.interval.ms=500"},
	}
}

func connect(kind brokerKind, nodes ...*launch.Broker) (*running, error) {
	r := &running{Broker: nodes[0], nodes: nodes, kind: kind, started: time.Now()}
	client, err := kgo.NewClient(kgo.SeedBrokers(r.addresses()...))
	if err != nil {
		killAll(nodes)
		return nil, err
	}
	r.client, r.admin = client, kadm.NewClient(client)
	return r, nil
}

// stop ends the broker; its data stays.
func (r *running) stop() error {
	r.client.Close()
	return r.Stop()
}

func (r *running) kill() {
	r.client.Close()
	killAll(r.nodes)
}

// stopAll ends the shared brokers and removes their data: rows that need the machine or the disk for themselves do so,
// and those after a failure.
func (b *bench) stopAll() {
	for name := range b.brokers {
		b.remove(name)
	}
}

// remove ends a shared broker, if it runs, and removes its data.
func (b *bench) remove(name brokerKind) {
	r, ok := b.brokers[name]
	if !ok {
		return
	}
	r.kill()
	for _, node := range r.nodes {
		if err := os.RemoveAll(node.Dir); err != nil {
			b.say("remove the data of %s: %v", name, err)
		}
	}
	delete(b.brokers, name)
}

func (b *bench) close() {
	b.stopAll()
	b.dropDistant()
	if err := os.RemoveAll(b.dir); err != nil {
		b.say("remove %s: %v", b.dir, err)
	}
}

// topic creates one with a name that was never used, and waits until the broker serves all of it. The nodes of
// a cluster lead its partitions in turn; settings are for a node alone.
func (b *bench) topic(ctx context.Context, r *running, partitions int, settings map[string]string) (string, error) {
	name := b.topicName()
	if len(r.nodes) > 1 {
		return name, r.createReplicated(ctx, name, partitions, func(partition int) int { return partition % len(r.nodes) })
	}
	return name, r.createTopic(ctx, name, partitions, settings)
}

func (b *bench) topicName() string {
	b.topics++
	return "bench-" + strconv.Itoa(b.topics)
}

func (r *running) createTopic(ctx context.Context, name string, partitions int, settings map[string]string) error {
	values := map[string]*string{}
	for key, value := range settings {
		values[key] = &value
	}
	if _, err := r.admin.CreateTopic(ctx, int32(partitions), 1, values, name); err != nil {
		return fmt.Errorf("create %s on %s: %w", name, r.Name, err)
	}
	return eventually(ctx, time.Minute, func(ctx context.Context) error {
		ends, err := r.admin.ListEndOffsets(ctx, name)
		if err != nil {
			return err
		}
		return ends.Error()
	})
}

// drop deletes a topic, and returns when its files are gone and what else was written is on disk: one run's writing
// back must not be the next one's disturbance.
func (r *running) drop(ctx context.Context, topic string) error {
	if _, err := r.admin.DeleteTopic(ctx, topic); err != nil {
		return fmt.Errorf("delete %s on %s: %w", topic, r.Name, err)
	}
	if err := r.awaitFolders(ctx, topic, 0); err != nil {
		return err
	}
	return r.sync()
}

// awaitFolders waits until a topic has so many. Thousands take Kafka minutes on a busy machine.
func (r *running) awaitFolders(ctx context.Context, topic string, count int) error {
	return every(ctx, 50*time.Millisecond, 5*time.Minute, func(context.Context) error {
		found, err := r.folders(topic)
		if err == nil && len(found) != count {
			err = fmt.Errorf("%s has %d folders of %s, not %d", r.Name, len(found), topic, count)
		}
		return err
	})
}

// folders are those of a topic's partitions, on all nodes.
func (r *running) folders(topic string) (all []string, err error) {
	for _, node := range r.nodes {
		found, err := filepath.Glob(filepath.Join(r.logDirOf(node), topic+"-*"))
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

func (r *running) logDir() string { return r.logDirOf(r.Broker) }

func (r *running) logDirOf(node *launch.Broker) string {
	if r.kind == apacheKafka {
		return filepath.Join(node.Dir, "logs")
	}
	return filepath.Join(node.Dir, "data", "log")
}

// sync writes back all of the file system.
func (r *running) sync() error {
	dir, err := os.Open(r.Dir)
	if err != nil {
		return err
	}
	defer dir.Close()
	return unix.Syncfs(int(dir.Fd()))
}

// eventually asks again and again until there is no error, or a time is over: then it is the last one's.
func eventually(ctx context.Context, within time.Duration, attempt func(context.Context) error) error {
	return every(ctx, 10*time.Millisecond, within, attempt)
}

// every is eventually at a pace of the caller's.
func every(ctx context.Context, pause, within time.Duration, attempt func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	again := time.NewTicker(pause)
	defer again.Stop()
	for {
		err := attempt(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			return errors.Join(err, ctx.Err())
		}
	}
}
