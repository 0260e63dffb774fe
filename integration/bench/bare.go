//go:build linux

package main

import (
	"context"
	"errors"
	"os"

	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
	"github.com/firnlog/firn/integration/launch"
)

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
	return &bareServer{&running{Broker: node, nodes: []*launch.Broker{node}, kind: "bare"}, a}, nil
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

// bareMetrics are those of a row that has a bare server run after each block.
func bareMetrics() []report.Metric { return []report.Metric{report.BareRate, report.BareCPUPerGB} }

// addBare runs the bare server as often as the subject of a block, and sets its figures beside those of the base.
func (b *bench) addBare(ctx context.Context, block report.Block, bare *side) error {
	for i := range block.Subject {
		run, err := b.once(ctx, bare)
		if err != nil {
			return err
		}
		for own, of := range map[report.Metric]report.Metric{
			report.BareRate: report.Rate, report.BareCPUPerGB: report.CPUPerGB,
		} {
			block.Subject[i][own], block.Base[i][own] = run.values[of], block.Base[i][of]
		}
	}
	return nil
}
