//go:build linux

package main

import (
	"bufio"
	"bytes"
	"context"
	_ "embed" // for the programs of the other clients
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/bench/report"
)

// The producers of the failover rows are three programs with the arguments BROKERS TOPIC PARTITIONS TIMEOUT_MS
// INTERVAL_MS, where a timeout of 0 is the client's default. Each writes firstRecords, waits for those, and then writes
// one record in each interval until its input ends. A record's key is the client's name and its value a serial number.
// For each acknowledgement it prints that number and the wait in microseconds. A failed record ends the program.
const (
	producerCommand = "producer"
	franzName       = "franz-go"
	// firstRecords open the connections to all nodes.
	firstRecords = 6
	// partitionStride leads from one record's partition to the next, so that a short run samples all of a large topic.
	partitionStride = 37
)

// producerInterval is longer with many partitions. librdkafka then sends each record in its own request, and a cold
// Kafka on a third of a core falls behind before any fault.
func producerInterval(partitions int) time.Duration {
	if partitions > firstRecords {
		return 50 * time.Millisecond
	}
	return 5 * time.Millisecond
}

var (
	//go:embed testdata/producer.py
	pythonProducer string
	//go:embed testdata/Producer.java
	javaProducer string
)

// runProducer is the program for franz-go.
func runProducer(ctx context.Context, args []string, in io.Reader, out io.Writer) error {
	partitions, errPartitions := strconv.Atoi(args[2])
	timeout, errTimeout := time.ParseDuration(args[3] + "ms")
	interval, errInterval := time.ParseDuration(args[4] + "ms")
	if err := errors.Join(errPartitions, errTimeout, errInterval); err != nil {
		return err
	}
	options := []kgo.Opt{kgo.SeedBrokers(strings.Split(args[0], ",")...), kgo.RecordPartitioner(kgo.ManualPartitioner())}
	if timeout > 0 {
		// It waits for the sum of the first two. Each queued request then dials in turn, by default for 10 s.
		options = append(options, kgo.ProduceRequestTimeout(timeout/2), kgo.RequestTimeoutOverhead(timeout/2),
			kgo.DialTimeout(timeout))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	number := 0
	send := func() {
		sent, value := time.Now(), strconv.Itoa(number)
		record := &kgo.Record{
			Topic: args[1], Partition: int32(number * partitionStride % partitions),
			Key: []byte(franzName), Value: []byte(value),
		}
		client.Produce(ctx, record, func(_ *kgo.Record, err error) {
			if err != nil {
				fail(fmt.Errorf("record %s: %w", value, err))
				return
			}
			fmt.Fprintln(out, value, time.Since(sent).Microseconds())
		})
		number++
	}
	for range firstRecords {
		send()
	}
	if client.Flush(ctx) != nil {
		return context.Cause(ctx)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = io.Copy(io.Discard, in) // an error ends the input too
	}()
	for tick := time.Tick(interval); ctx.Err() == nil; {
		select {
		case <-tick:
			send()
		case <-ended:
			return errors.Join(client.Flush(ctx), context.Cause(ctx))
		}
	}
	return context.Cause(ctx)
}

// producer is one of those programs while it runs.
type producer struct {
	name   string
	metric report.Metric
	cmd    *exec.Cmd
	stdin  io.Closer
	stderr bytes.Buffer
	done   chan struct{} // closed when it has ended
	err    error         // why

	mu   sync.Mutex // guards the field below
	acks []ack      // by the number of the record; zero until it is acknowledged
}

type ack struct {
	at   time.Time
	wait time.Duration
}

type producers []*producer

// startProducers returns when all three send steadily. The caller kills them, also after an error.
func (b *bench) startProducers(ctx context.Context, r *running, timeout time.Duration) (all producers, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	classPath, err := b.compileProducer(ctx)
	if err != nil {
		return nil, err
	}
	args := []string{
		strings.Join(r.addresses(), ","), r.topic, strconv.Itoa(r.partitions), fmt.Sprint(timeout.Milliseconds()),
		fmt.Sprint(producerInterval(r.partitions).Milliseconds()),
	}
	for i, program := range [][]string{
		{b.options.python, "-c", pythonProducer},
		// The optimizing compiler would take the processor from the other two.
		{"java", "-XX:TieredStopAtLevel=1", "-cp", classPath, "Producer"},
		{self, producerCommand},
	} {
		line := clientHost.Command(slices.Concat(program, args)...)
		p := &producer{
			name: []string{"librdkafka", "Java", franzName}[i], metric: waitMetrics()[i],
			cmd: exec.CommandContext(ctx, line[0], line[1:]...), done: make(chan struct{}),
		}
		if err := p.start(); err != nil {
			return all, fmt.Errorf("start the %s producer: %w", p.name, err)
		}
		all = append(all, p)
	}
	return all, all.await(ctx, func(acks []ack) bool { return len(acks) > firstRecords })
}

// compileProducer compiles the Java producer once, and returns its class path.
func (b *bench) compileProducer(ctx context.Context) (string, error) {
	classPath := b.dir + ":" + filepath.Join(b.options.kafkaLib, "*")
	if _, err := os.Stat(filepath.Join(b.dir, "Producer.class")); err == nil {
		return classPath, nil
	}
	source := filepath.Join(b.dir, "Producer.java")
	if err := os.WriteFile(source, []byte(javaProducer), 0o644); err != nil {
		return "", err
	}
	output, err := exec.CommandContext(ctx, "javac", "-proc:none", "-cp", classPath, source).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("compile the Java producer: %w: %s", err, output)
	}
	return classPath, nil
}

func (p *producer) start() (err error) {
	if p.stdin, err = p.cmd.StdinPipe(); err != nil {
		return err
	}
	stdout, err := p.cmd.StdoutPipe()
	if err != nil {
		return err
	}
	p.cmd.Stderr = &p.stderr
	if err := p.cmd.Start(); err != nil {
		return err
	}
	go func() {
		defer close(p.done)
		p.read(stdout)
		if err := p.cmd.Wait(); err != nil {
			p.err = fmt.Errorf("the %s producer failed: %w: %s", p.name, err, p.stderr.String())
		}
	}()
	return nil
}

func (p *producer) read(stdout io.Reader) {
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		var number int
		var micros int64
		if _, err := fmt.Sscanf(lines.Text(), "%d %d", &number, &micros); err != nil {
			continue // a log message
		}
		p.mu.Lock()
		p.acks = append(p.acks, make([]ack, max(0, number+1-len(p.acks)))...)
		p.acks[number] = ack{time.Now(), time.Duration(micros) * time.Microsecond}
		p.mu.Unlock()
	}
}

// await waits until the acknowledgements of each producer satisfy a condition.
func (all producers) await(ctx context.Context, holds func([]ack) bool) error {
	for _, p := range all {
		var ended error
		err := every(ctx, 50*time.Millisecond, 2*time.Minute, func(context.Context) error {
			select {
			case <-p.done:
				ended = errors.Join(fmt.Errorf("the %s producer has ended", p.name), p.err)
				return nil
			default:
			}
			p.mu.Lock()
			defer p.mu.Unlock()
			if !holds(p.acks) {
				return fmt.Errorf("the %s producer still waits", p.name)
			}
			return nil
		})
		if err := errors.Join(err, ended); err != nil {
			return err
		}
	}
	return nil
}

// awaitAcknowledged waits until every record that is sent before a moment is acknowledged.
func (all producers) awaitAcknowledged(ctx context.Context, sentBefore time.Time) error {
	return all.await(ctx, func(acks []ack) bool {
		first := slices.IndexFunc(acks, func(a ack) bool { return a.at.IsZero() || a.at.Add(-a.wait).After(sentBefore) })
		return first >= 0 && !acks[first].at.IsZero()
	})
}

// stop ends the producers once all their records are acknowledged.
func (all producers) stop() (err error) {
	defer time.AfterFunc(2*time.Minute, all.kill).Stop()
	for _, p := range all {
		err = errors.Join(err, p.stdin.Close())
	}
	for _, p := range all {
		<-p.done
		err = errors.Join(err, p.err)
	}
	return err
}

func (all producers) kill() {
	for _, p := range all {
		_ = p.cmd.Process.Kill() // it may have ended
		<-p.done
	}
}

// longestWaits returns each producer's longest wait for a record that was acknowledged after a moment.
func (all producers) longestWaits(since time.Time) report.Values {
	values := report.Values{}
	for _, p := range all {
		p.mu.Lock()
		for _, a := range p.acks {
			if a.at.After(since) {
				values[p.metric] = max(values[p.metric], a.wait.Seconds())
			}
		}
		p.mu.Unlock()
	}
	return values
}

// verify reads the topic from some offsets to its end, and compares it with what the stopped producers have sent.
func (all producers) verify(ctx context.Context, r *running, from kadm.ListedOffsets) error {
	ends, err := r.endOffsets(ctx)
	if err != nil {
		return err
	}
	left := int64(0)
	ends.Each(func(end kadm.ListedOffset) { left += end.Offset - from[end.Topic][end.Partition].Offset })
	consumer, err := kgo.NewClient(kgo.SeedBrokers(r.addresses()...), kgo.ConsumePartitions(from.KOffsets()))
	if err != nil {
		return err
	}
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	stored := map[string]int{}
	for left > 0 {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("read the last %d records from %s: %w", left, r.Name, err)
		}
		for record := range fetches.RecordsAll() {
			stored[string(record.Key)+" "+string(record.Value)]++
			left--
		}
	}
	return all.checkStored(stored)
}

// checkStored fails unless each acknowledged record was counted once, by its key and value.
func (all producers) checkStored(stored map[string]int) error {
	for _, p := range all {
		for number := range p.acks {
			if count := stored[fmt.Sprint(p.name, " ", number)]; count != 1 {
				return fmt.Errorf("record %d of the %s producer is stored %d times", number, p.name, count)
			}
		}
	}
	return nil
}
