//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"

	"github.com/firnlog/firn/integration/bench/report"
	"github.com/firnlog/firn/integration/bench/sampler"
)

// memoryDisk is where the brokers of a cluster in one process have their data: with a disk of this machine for all of
// them, a change would wait for a hundred syncs of it.
const memoryDisk = "/dev/shm"

func brokerRows() []entry {
	return []entry{{
		Row: report.Row{
			Name: "brokers-100", Section: "Many brokers", Class: "–", Subject: "100 brokers", Base: "10 brokers",
			What: "Complete brokers run in one process with in-memory disks and network, three of them as controllers. They " +
				"start together and create 10,000 topics of one partition and one replica, 100 per request. Then 50 more are " +
				"created one at a time, each awaited on every broker, and one more broker joins. Messages and bytes count the " +
				"controller listeners' traffic, net of idle traffic for a change and for the added broker",
			Metrics: []report.Metric{
				report.Joined, report.StartCPU, report.BrokerMemory, report.FullBrokerMemory, report.IdleCPU,
				report.QuietMessages, report.QuietBytes, report.Created, report.CreateCPU, report.Answered,
				report.KnownEverywhere, report.MessagesOfChange, report.BytesOfChange, report.OneMore, report.BytesOfOneMore,
			},
			ByName: true, Seconds: 400,
		},
		run: manyBrokers,
	}}
}

// manyBrokers measures a small cluster and a large one.
func manyBrokers(ctx context.Context, b *bench) (report.Result, error) {
	b.stopAll()
	var result report.Result
	work := manyWork{Brokers: 10, Topics: int(10_000 * b.options.effort.scale), Changes: 50}
	base, err := b.many(ctx, work)
	if err != nil {
		return result, fmt.Errorf("%d brokers: %w", work.Brokers, err)
	}
	work.Brokers = 100
	subject, err := b.many(ctx, work)
	if err != nil {
		return result, fmt.Errorf("%d brokers: %w", work.Brokers, err)
	}
	result.Blocks = []report.Block{{Base: []report.Values{base}, Subject: []report.Values{subject}}}
	return result, nil
}

// many runs this program once more, as a cluster, on all processors.
func (b *bench) many(ctx context.Context, work manyWork) (values report.Values, err error) {
	if work.Dir, err = os.MkdirTemp(memoryDisk, "firn-bench-"); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work.Dir)) }()
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	input, err := json.Marshal(work)
	if err != nil {
		return nil, err
	}
	machine, err := sampler.OfMachine()
	if err != nil {
		return nil, err
	}
	used, err := b.used()
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, "taskset", "--cpu-list", fmt.Sprintf("0-%d", processors()-1), program, manyCommand)
	var messages bytes.Buffer
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), &messages
	output, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("run a cluster: %w: %s", err, messages.String())
	}
	if err := json.Unmarshal(output, &values); err != nil {
		return nil, err
	}
	return values, b.disturbance(machine, used)
}
