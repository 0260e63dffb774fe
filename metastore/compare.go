package metastore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/state"
)

// Raft compares logs only by index and term, so it cannot detect a node whose applied state has diverged. Store.Compare
// does so through the log: a RequestDigests entry makes every node hash its state at the same index, and each node then
// appends a ReportDigests entry.

const (
	// maxComparisons limits both the database snapshots that wait to be hashed, and the comparisons whose digest reports
	// are kept.
	maxComparisons = 4
	// Compare waits up to firstDigestTimeout for the first node's digests. If they took d, it waits another digestTimeout
	// + slowerNodes*d for the other nodes, so that the timeout scales with the size of the metadata.
	firstDigestTimeout = 30 * time.Minute
	digestTimeout      = 10 * time.Second
	slowerNodes        = 10
)

// frozenAt is a database snapshot taken directly after the RequestDigests command at index.
type frozenAt struct {
	index    uint64
	snapshot *state.Snapshot
}

// comparisons tracks the recent metadata comparisons on this node.
type comparisons struct {
	requests chan frozenAt
	reported signal

	mu      sync.Mutex // guards the field below; no other lock is taken while it is held
	reports map[uint64]map[kafka.BrokerID][]command.Digest
}

// digestingMachine wraps the state machine, and passes digest commands on to comparisons.
type digestingMachine struct {
	*machine
	comparisons *comparisons
}

// ApplyBatch applies entries. It splits the batch after each RequestDigests, to snapshot the database at that index.
func (m digestingMachine) ApplyBatch(entries []*raft.Log) (responses []any) {
	applied, from := m.image.Index, 0
	for i, entry := range entries {
		if entry.Type != raft.LogCommand || entry.Index <= applied || len(entry.Data) == 0 {
			continue
		}
		if kind := command.Type(entry.Data[0]); kind == command.TypeReportDigests {
			m.comparisons.note(entry.Data)
		} else if kind == command.TypeRequestDigests {
			responses, from = append(responses, m.machine.ApplyBatch(entries[from:i+1])...), i+1
			if m.err == nil {
				m.comparisons.request(frozenAt{entry.Index, m.db.Snapshot()})
			}
		}
	}
	if from < len(entries) {
		responses = append(responses, m.machine.ApplyBatch(entries[from:])...)
	}
	return responses
}

func (c *comparisons) request(frozen frozenAt) {
	select {
	case c.requests <- frozen:
	default: // the queue is full, so the comparison will list this node as missing
		_ = frozen.snapshot.Close() // nothing can be done about an error here
	}
}

// dropRequests releases the snapshots that were not hashed. It is called once the state machine has stopped.
func (c *comparisons) dropRequests() {
	for len(c.requests) > 0 {
		_ = (<-c.requests).snapshot.Close() // nothing can be done about an error here
	}
}

func (c *comparisons) note(data []byte) {
	cmd, _ := command.Decode(data) // the state machine decodes it too, and stops on an error
	report, isReport := cmd.(command.ReportDigests)
	if !isReport {
		return
	}
	defer c.reported.raise()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.reports == nil {
		c.reports = map[uint64]map[kafka.BrokerID][]command.Digest{}
	}
	if c.reports[report.Index] == nil {
		c.reports[report.Index] = map[kafka.BrokerID][]command.Digest{}
	}
	c.reports[report.Index][report.Node] = report.Digests
	if len(c.reports) > maxComparisons {
		delete(c.reports, slices.Min(slices.Collect(maps.Keys(c.reports))))
	}
}

func (c *comparisons) at(index uint64) map[kafka.BrokerID][]command.Digest {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.reports[index])
}

// reportDigests responds to each RequestDigests until the store stops.
func (s *Store) reportDigests() {
	for {
		select {
		case <-s.stopping:
			return
		case frozen := <-s.comparisons.requests:
			digests, err := digestsOf(s.running, frozen.snapshot)
			_ = frozen.snapshot.Close() // nothing can be done about an error here
			if err == nil {
				err = s.commit(s.running, command.ReportDigests{Index: frozen.index, Node: s.options.NodeID, Digests: digests}).err
			}
			if err != nil && s.running.Err() == nil && !errors.Is(err, errOutdated) {
				s.options.Logger.Warn("failed to report the digests of the metadata", "index", frozen.index, "err", err)
			}
		}
	}
}

// Compare compares the metadata of all nodes at one index. It returns nil, and does nothing, on a single node.
func (s *Store) Compare(ctx context.Context) (*command.Comparison, error) {
	var nodes []kafka.BrokerID
	if running := s.raft.Load(); running != nil {
		for _, server := range servers(running.GetConfiguration().Configuration()) {
			nodes = append(nodes, server.ID)
		}
	}
	if len(nodes) < 2 {
		return nil, nil
	}
	requested := s.commit(ctx, command.RequestDigests{})
	if requested.err != nil {
		return nil, fmt.Errorf("compare the metadata of the nodes: %w", requested.err)
	}
	begun, timeout := time.Now(), time.NewTimer(firstDigestTimeout)
	defer timeout.Stop()
	for heard, over := false, false; ; {
		reported := s.comparisons.reported.wait()
		result := command.Compare(requested.index, nodes, s.comparisons.at(requested.index))
		if over || len(result.Missing) == 0 {
			result.Kinds = kindNames(result.Kinds)
			return &result, nil
		}
		if !heard && len(result.Compared) > 0 {
			heard = true
			timeout.Reset(digestTimeout + slowerNodes*time.Since(begun))
		}
		select {
		case <-reported:
		case <-timeout.C:
			over = true
		case <-s.stopping:
			return nil, ErrStopped
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
