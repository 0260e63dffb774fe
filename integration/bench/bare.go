//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
	"github.com/firnlog/firn/integration/launch"
)

// bareKind is the bare server as the base of a row.
const bareKind brokerKind = "bare"

// bareServer is a replay.Bare on the brokers' processor, as far as rows take it for a broker.
type bareServer struct {
	*running
	assistant *assistant
}

// startBare starts one in a new folder.
func (b *bench) startBare(ctx context.Context, bare replay.Bare) (_ *bareServer, err error) {
	if bare.Dir, err = b.folder("bare"); err != nil {
		return nil, err
	}
	a, err := b.assist(ctx, launch.Place{CPU: b.options.brokerCPU}, assistance{Bare: &bare})
	if err != nil {
		return nil, err
	}
	node := &launch.Broker{Name: "the bare server", Address: a.says, Dir: bare.Dir, PID: a.cmd.Process.Pid}
	return &bareServer{&running{Broker: node, nodes: []*launch.Broker{node}, kind: bareKind}, a}, nil
}

// stop ends it, and leaves nothing for the disk to do.
func (s *bareServer) stop() error {
	err := errors.Join(s.assistant.stop(), os.RemoveAll(s.Dir), os.Mkdir(s.Dir, 0o755))
	return errors.Join(err, s.sync())
}

// bareProduceSide produces to a new bare server in each run.
func (b *bench) bareProduceSide(load produceLoad, batch replay.Batch) *side {
	s := &side{}
	var server *bareServer
	s.before = func(ctx context.Context) (err error) {
		if server, err = b.startBare(ctx, replay.Bare{}); err == nil {
			s.broker = server.running
		}
		return err
	}
	s.run = func(ctx context.Context, bytes int64) (int64, report.Values, error) {
		produce := load.to(server.running, batch)
		produce.Topic = replay.BareTopic
		return send(ctx, produce, bytes)
	}
	s.after = func(context.Context) error { return server.stop() }
	return s
}

// bareRows compare firn with the bare server, which shows what the machine can give.
func bareRows() []entry {
	var entries []entry
	add := func(name, class, what string, goals []report.Goal, run func(context.Context, *bench) (report.Result, error)) {
		entries = append(entries, entry{run: run, Row: report.Row{
			Name: "bare-" + name, Section: "Against the bare server", Class: class, What: what, Subject: "firn",
			Base: "the bare server", Goals: goals, Seconds: 70,
			Metrics: []report.Metric{report.Rate, report.CPUPerGB, report.P50, report.P99, report.Busy, report.Switches},
		}})
	}
	rate := report.Goal{Metric: report.Rate, Value: 0.95}
	goals := []report.Goal{rate, {Metric: report.CPUPerGB, AtMost: true, Value: 1.1}}
	for _, load := range []produceLoad{
		plainLoad(16<<10, 1, record.None), plainLoad(128<<10, 16, record.None), plainLoad(1<<20, 1, record.None),
	} {
		add("produce-"+sizeName(load.shape.RequestBytes), load.class, load.what(), goals,
			func(ctx context.Context, b *bench) (report.Result, error) { return b.bareProduceRow(ctx, load) })
	}
	for _, load := range []produceLoad{plainLoad(16<<10, 1, record.None), plainLoad(1<<20, 1, record.None)} {
		add("steady-"+sizeName(load.shape.RequestBytes), load.class, load.what()+steadyIs, goals,
			func(ctx context.Context, b *bench) (report.Result, error) { return b.steadyRow(ctx, load, bareKind) })
	}
	for _, consumers := range []int{1, 8} {
		add(fmt.Sprint("consume-", consumers), "–", consumersAre(consumers), []report.Goal{rate},
			func(ctx context.Context, b *bench) (report.Result, error) {
				return b.consumeRow(ctx, consumers, bareKind, b.broker)
			})
	}
	return entries
}

func (b *bench) bareProduceRow(ctx context.Context, load produceLoad) (report.Result, error) {
	batch, err := b.events.Encode(load.shape, time.Now().UnixMilli(), 1)
	if err != nil {
		return report.Result{}, err
	}
	subject, err := b.produceSide(ctx, firnOS, load, batch)
	if err != nil {
		return report.Result{}, err
	}
	return b.compare(ctx, comparison{subject: *subject, base: b.bareProduceSide(load, batch), steady: report.Rate})
}
