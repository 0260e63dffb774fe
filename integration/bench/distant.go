//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/bench/distant"
	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
	"github.com/firnlog/firn/integration/launch"
)

// storeCommand is the argument by which this program runs the model of Amazon S3 until it is interrupted.
const storeCommand = "store"

// runStore prints how to use the store.
func runStore(ctx context.Context, output io.Writer) error {
	return serveDistant(ctx, func(address string) {
		fmt.Fprintf(output, "export %s\n--set 'firn.object.store=%s'\n", strings.Join(launch.S3Environment(), " "),
			distantURL(address, "history"))
		fmt.Fprintf(output, "curl http://%s%s -d '{\"Instant\":true}' # turns the delays off, and false on\n", address,
			distant.ControlPath)
	})
}

func serveDistant(ctx context.Context, listening func(address string)) error {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	debug.SetGCPercent(25) // the heap is gigabytes of objects, which cost nothing to mark
	listening(listener.Addr().String())
	return distant.NewServer().Serve(ctx, listener)
}

func distantURL(address, bucket string) string {
	return "s3://" + bucket + "?endpoint=http://" + address
}

// distantStore is the model of Amazon S3 on the client's core. Consecutive rows share it and its topics.
type distantStore struct {
	*assistant
	topics map[coldKey]*coldTopic
}

// coldKey tells the topics of a distantStore apart.
type coldKey struct {
	firn       string // the binary that has written it
	partitions int
	pack       string // firn.remote.pack
}

// coldTopic is a topic whose records are all in a bucket, with the data directory of its stopped broker.
type coldTopic struct {
	name        string
	bucket, dir string
	partitions  int
	records     int64 // of each partition
	objects     []view.TierEntry
}

// distantStore returns the store, and starts it if necessary.
func (b *bench) distantStore(ctx context.Context) (*distantStore, error) {
	b.stopAll()
	if b.distant == nil {
		server, err := b.assist(ctx, launch.Place{CPU: launch.AnyCPU}, assistance{Distant: true})
		if err != nil {
			return nil, err
		}
		b.distant = &distantStore{assistant: server, topics: map[coldKey]*coldTopic{}}
	}
	return b.distant, nil
}

// dropDistant ends the store, if it runs, and removes its topics.
func (b *bench) dropDistant() {
	if b.distant == nil {
		return
	}
	err := b.distant.stop()
	for _, topic := range b.distant.topics {
		err = errors.Join(err, os.RemoveAll(topic.dir))
	}
	b.distant = nil
	if err != nil {
		b.say("end the model of Amazon S3: %v", err)
	}
}

func (s *distantStore) url(bucket string) string { return distantURL(s.says, bucket) }

func (s *distantStore) control(ctx context.Context, c distant.Control) (usage distant.Usage, err error) {
	body, err := json.Marshal(c)
	if err != nil {
		return usage, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+s.says+distant.ControlPath,
		bytes.NewReader(body))
	if err != nil {
		return usage, err
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return usage, err
	}
	defer response.Body.Close()
	err = json.NewDecoder(response.Body).Decode(&usage)
	return usage, err
}

// timed does some work with the delays on, which are off at all other times, and returns what it has asked for.
func (s *distantStore) timed(ctx context.Context, work func() error) (distant.Usage, error) {
	before, err := s.control(ctx, distant.Control{})
	if err != nil {
		return before, err
	}
	workErr := work()
	after, err := s.control(ctx, distant.Control{Instant: true})
	used := distant.Usage{Requests: after.Requests - before.Requests, Sent: after.Sent - before.Sent}
	return used, errors.Join(workErr, err)
}

// awaitIdle turns the delays off and waits until nobody makes requests.
func (s *distantStore) awaitIdle(ctx context.Context) error {
	last := int64(-1)
	return every(ctx, 200*time.Millisecond, 5*time.Minute, func(ctx context.Context) error {
		usage, err := s.control(ctx, distant.Control{Instant: true})
		if err == nil && usage.Requests != last {
			last, err = usage.Requests, errors.New("the broker keeps making requests to the store")
		}
		return err
	})
}

// startOn starts a broker with its default settings, except that it does not merge small objects.
func (b *bench) startOn(ctx context.Context, bucket, dir string, settings ...string) (*running, error) {
	if err := b.distant.awaitIdle(ctx); err != nil {
		return nil, err
	}
	settings = append(settings, "firn.object.store="+b.distant.url(bucket), "firn.tier.merge.bytes=0")
	node := b.firn(firnAuto, dir, settings)
	node.Env = append(launch.S3Environment(), node.Env...)
	started, err := node.Start(ctx)
	if err != nil {
		return nil, err
	}
	r, err := connect(firnTiered, started)
	if err == nil {
		b.brokers[firnTiered] = r
	}
	return r, err
}

// stopTiered stops the broker of startOn, if it runs, and keeps its data.
func (b *bench) stopTiered() error {
	r, runs := b.brokers[firnTiered]
	if !runs {
		return nil
	}
	delete(b.brokers, firnTiered)
	return r.stop()
}

// coldTopic returns the topic with so many partitions. If no earlier row has made it, it creates it with some settings,
// and fill writes the same number of records to each partition.
func (b *bench) coldTopic(
	ctx context.Context, partitions int, settings map[string]string, fill func(*running, *coldTopic) error,
) (t *coldTopic, err error) {
	store, err := b.distantStore(ctx)
	if err != nil {
		return nil, err
	}
	key := coldKey{b.options.firn, partitions, settings["firn.remote.pack"]}
	if kept, ok := store.topics[key]; ok {
		return kept, nil
	}
	t = &coldTopic{name: b.topicName(), partitions: partitions}
	if t.dir, err = b.folder(string(firnTiered)); err != nil {
		return nil, err
	}
	t.bucket = t.name
	r, err := b.startOn(ctx, t.bucket, t.dir, "firn.log.flush.policy=os", "log.retention.check.interval.ms=1000")
	if err != nil {
		return nil, err
	}
	settings["local.retention.ms"] = "1"
	r.admin.SetTimeoutMillis(300_000) // to create thousands of partitions
	if err := r.createTopic(ctx, t.name, partitions, settings); err != nil {
		return nil, err
	}
	if err := fill(r, t); err != nil {
		return nil, err
	}
	if err := t.awaitCold(ctx, r); err != nil {
		return nil, err
	}
	if err := errors.Join(b.stopTiered(), r.sync()); err != nil {
		return nil, err
	}
	b.say("%s has %d objects", t.name, len(t.objects))
	store.topics[key] = t
	return t, nil
}

// awaitCold has the active segments uploaded, waits until no record is on the broker's disk, and lists the objects.
func (t *coldTopic) awaitCold(ctx context.Context, r *running) error {
	if err := r.alter(ctx, t.name, kadm.SetConfig, map[string]string{"firn.remote.roll.ms": "1000"}); err != nil {
		return err
	}
	err := every(ctx, 500*time.Millisecond, 15*time.Minute, func(ctx context.Context) error {
		starts, err := r.admin.ListLocalLogStartOffsets(ctx, t.name)
		return errors.Join(err, t.allAt(starts, t.records))
	})
	if err != nil {
		return fmt.Errorf("wait until all records are only in the bucket: %w", err)
	}
	var listed view.TierObjects
	err = r.get(ctx, view.PathTier+"/"+t.name, &listed)
	t.objects = listed.Entries
	return err
}

// allAt fails unless every partition is listed with an offset.
func (t *coldTopic) allAt(listed kadm.ListedOffsets, offset int64) error {
	for partition := range int32(t.partitions) {
		if p, ok := listed.Lookup(t.name, partition); !ok || p.Err != nil || p.Offset != offset {
			return fmt.Errorf("partition %d is not listed with offset %d: %+v", partition, offset, p)
		}
	}
	return nil
}

// coldSide restarts a topic's broker before each run, so that nothing is cached. The run's work is timed with the
// store's delays.
func (b *bench) coldSide(t *coldTopic, work func(context.Context, *running) (report.Values, error)) side {
	r := &running{kind: firnTiered}
	return side{
		broker: r,
		before: func(ctx context.Context) error {
			if err := os.RemoveAll(filepath.Join(t.dir, "data", "cache")); err != nil {
				return err
			}
			started, err := b.startOn(ctx, t.bucket, t.dir)
			if err != nil {
				return err
			}
			*r = *started
			err = every(ctx, 100*time.Millisecond, 5*time.Minute, func(ctx context.Context) error {
				ends, err := r.admin.ListEndOffsets(ctx, t.name)
				return errors.Join(err, t.allAt(ends, t.records))
			})
			return errors.Join(err, b.distant.awaitIdle(ctx))
		},
		run: func(ctx context.Context, _ int64) (int64, report.Values, error) {
			return b.timedRun(ctx, t, func() (report.Values, error) { return work(ctx, r) })
		},
		after: func(context.Context) error { return b.stopTiered() },
	}
}

// timedRun adds to the values of some work on a topic what it has asked of the store.
func (b *bench) timedRun(
	ctx context.Context, t *coldTopic, work func() (report.Values, error),
) (done int64, values report.Values, err error) {
	used, err := b.distant.timed(ctx, func() (err error) {
		values, err = work()
		return err
	})
	if err != nil {
		return 0, nil, err
	}
	values[report.PerObject] = float64(used.Requests) / float64(len(t.objects))
	values[report.Downloaded] = float64(used.Sent) / 1e6
	return sizeOf(t.ranges(t.objects)), values, nil
}

// The base of a row makes so many requests at a time, for so many bytes at most.
const (
	plainInFlight = 32
	plainGetBytes = 8 << 20
)

// ranges splits objects into the requests of a base.
func (t *coldTopic) ranges(objects []view.TierEntry) (ranges []replay.Range) {
	for _, object := range objects {
		path := "/" + t.bucket + "/" + object.Key
		for position := int64(0); position < object.Bytes; position += plainGetBytes {
			size := min(plainGetBytes, object.Bytes-position)
			ranges = append(ranges, replay.Range{Path: path, Position: position, Size: size})
		}
	}
	return ranges
}

func sizeOf(ranges []replay.Range) (size int64) {
	for _, r := range ranges {
		size += r.Size
	}
	return size
}

// plainSide makes plain requests from the broker's core, or from the client's if they go to a proxy.
func (b *bench) plainSide(plain replay.Plain) *side {
	place := launch.Place{CPU: launch.AnyCPU}
	if plain.Address == "" {
		plain.Address, place.CPU = b.distant.says, b.options.brokerCPU
	}
	return &side{run: func(ctx context.Context, _ int64) (int64, report.Values, error) {
		var took time.Duration
		_, err := b.distant.timed(ctx, func() error {
			client, err := b.assist(ctx, place, assistance{Plain: &plain})
			if err != nil {
				return err
			}
			took, err = time.ParseDuration(client.says)
			return errors.Join(err, client.stop())
		})
		return sizeOf(plain.Ranges), timing(sizeOf(plain.Ranges), took), err
	}}
}

func timing(size int64, took time.Duration) report.Values {
	return report.Values{report.Rate: float64(size) / 1e6 / took.Seconds(), report.Elapsed: took.Seconds()}
}

// firnCommand is the command line that runs firn on the broker's core, with credentials for the store.
func (b *bench) firnCommand(args ...string) []string {
	line := slices.Concat([]string{"env"}, launch.S3Environment(), []string{b.options.firn}, args)
	return launch.Place{CPU: b.options.brokerCPU}.Command(line...)
}

// runTimed runs a command line and returns how long it took. A nil output is /dev/null.
func runTimed(ctx context.Context, output io.Writer, line ...string) (time.Duration, error) {
	var messages bytes.Buffer
	cmd, began := exec.CommandContext(ctx, line[0], line[1:]...), time.Now()
	cmd.Stdout, cmd.Stderr = output, &messages
	if err := cmd.Run(); err != nil {
		return 0, fmt.Errorf("%w: %s", err, &messages)
	}
	return time.Since(began), nil
}
