package insync

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/firnlog/firn/internal/kafka"
)

// TestLedger plays the leader of a partition, which is broker 1: its log grows, others fetch, the metadata changes and
// time passes. What it asks for is printed, and asked for at once.
func TestLedger(t *testing.T) {
	datadriven.Walk(t, "testdata/ledger", func(t *testing.T, path string) {
		p := &play{now: time.UnixMilli(0)}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			p.t, p.d, p.out = t, d, &strings.Builder{}
			p.now = p.now.Add(time.Duration(p.number("after", 0)) * time.Millisecond)
			p.step()
			p.ask()
			fmt.Fprintf(p.out, "committed %d\n", p.ledger.HighWatermark())
			return p.out.String()
		})
	})
}

type play struct {
	t        *testing.T
	d        *datadriven.TestData
	out      *strings.Builder
	now      time.Time
	ledger   *Ledger
	standing Standing
	end      int64
	asked    int32 // the partition epoch of the last ISR change
}

func (p *play) number(name string, otherwise int64) int64 {
	number := otherwise
	if p.d.HasArg(name) {
		p.d.ScanArgs(p.t, name, &number)
	}
	return number
}

func (p *play) step() {
	switch p.d.Cmd {
	case "lead": // lead begin=100 watermark=90, with a line for each replica
		p.standing, p.end = Standing{}, p.number("begin", 0)
		p.learn()
		p.ledger = New(Leadership{
			Leader: 1, Begin: p.end, HighWatermark: p.number("watermark", p.end), LagMax: 30 * time.Second,
		}, p.standing, p.now)
		p.ledger.Moved(p.end, p.end, p.now)
	case "learn":
		p.learn()
		p.ledger.Learn(p.standing, p.now)
	case "append": // append end=120 safe=110
		p.end = p.number("end", p.end)
		p.ledger.Moved(p.end, p.number("safe", p.end), p.now)
	case "fetch": // fetch broker=2 at=110 epoch=2
		broker := p.number("broker", 2)
		if !p.ledger.Fetched(kafka.BrokerID(broker), p.number("epoch", broker), p.number("at", p.end), p.now) {
			fmt.Fprintf(p.out, "broker %d has no replica\n", broker)
		}
	case "wait":
		p.ledger.Tick(p.now)
	case "failed": // an ISR change, as far as anybody knows
		p.ledger.Failed(p.asked, p.now)
	default:
		p.d.Fatalf(p.t, "unknown directive %q", p.d.Cmd)
	}
}

// learn reads "learn epoch=1 minimum=2" and a line for each replica: "2 in sync", "3 epoch 7 barred". Without lines the
// replicas stay as they are.
func (p *play) learn() {
	p.standing.Epoch = int32(p.number("epoch", int64(p.standing.Epoch)))
	p.standing.Minimum = int(p.number("minimum", max(1, int64(p.standing.Minimum))))
	if p.d.Input == "" {
		return
	}
	p.standing.Replicas, p.standing.ISR = nil, nil
	for line := range strings.Lines(p.d.Input) {
		var id kafka.BrokerID
		if _, err := fmt.Sscan(line, &id); err != nil {
			p.d.Fatalf(p.t, "%v", err)
		}
		replica := Replica{ID: id, Epoch: int64(id), Barred: strings.Contains(line, "barred")}
		if _, epoch, found := strings.Cut(line, "epoch "); found {
			if _, err := fmt.Sscan(epoch, &replica.Epoch); err != nil {
				p.d.Fatalf(p.t, "%v", err)
			}
		}
		p.standing.Replicas = append(p.standing.Replicas, replica)
		if strings.Contains(line, "in sync") {
			p.standing.ISR = append(p.standing.ISR, id)
		}
	}
}

func (p *play) ask() {
	wants := p.ledger.Wants(p.now)
	isrChange, asks := p.ledger.Ask(p.now)
	if wants != asks {
		p.t.Errorf("wants %t, asks %t", wants, asks)
	}
	if !asks {
		return
	}
	p.asked = isrChange.PartitionEpoch
	fmt.Fprintf(p.out, "asks under epoch %d for", isrChange.PartitionEpoch)
	for _, member := range isrChange.ISR {
		fmt.Fprintf(p.out, " %d", member.ID)
		if member.Epoch != int64(member.ID) {
			fmt.Fprintf(p.out, " of epoch %d", member.Epoch)
		}
	}
	p.out.WriteString("\n")
}
