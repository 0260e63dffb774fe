package tables

import (
	"cmp"
	"context"
	"fmt"
	"math"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/duplex"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// ErasedCall tells the node that the export process has removed the records of a job's erasure from the table.
	ErasedCall duplex.Method[Erased, struct{}] = 11
	// DecodeKeysCall asks the export process to decode record keys into the forms in which a table stores them.
	DecodeKeysCall duplex.Method[Keys, DecodedKeys] = 12
	// RemovedCall returns how many records erasures may have removed from a partition of a job's topic, at or above an
	// offset. That is math.MaxInt64 while an erasure is removing them.
	RemovedCall duplex.Method[RemovedFrom, int64] = 16
)

// Erasure holds the fields of an image.Erasure that the export process needs to delete records by key from a table.
type Erasure struct {
	// ID combines the erasure id and the cluster id. It therefore changes after a restore, so that the erasure is applied
	// again.
	ID        string
	KeyList   string
	Ends      []int64 // the end offset of the erasure in each partition
	Epochs    map[int32]int32
	OrderedAt int64
}

// Erased is the request of ErasedCall.
type Erased struct {
	Job       JobID
	UUID      string // the table's id
	Rows      int64
	Unreached []string // see command.ConfirmTable
}

// RemovedFrom is the request of RemovedCall.
type RemovedFrom struct {
	Job       JobID
	Partition int32
	Offset    int64
}

// Keys is the request of DecodeKeysCall.
type Keys struct {
	Table Table
	Keys  [][]byte
}

// DecodedKeys is the response of DecodeKeysCall.
type DecodedKeys struct {
	Forms [][]byte
	// Unknown counts the keys without a known schema id. The table may store such keys in a form that Forms does not
	// include.
	Unknown int
}

// dueErasure returns the id of the oldest erasure that has yet to be applied to a topic's table. It returns zero if
// there is none, or if removing the topic's records is currently forbidden.
func dueErasure(img *image.Image, topic image.TopicInfo, table string) kafka.UUID {
	for _, e := range img.Erasures {
		if e.TopicID == topic.ID && e.AwaitsTable(table) && !img.Forbids(topic, image.RemoveRecords) {
			return e.ID
		}
	}
	return kafka.UUID{}
}

func erasureOf(img *image.Image, id kafka.UUID) *Erasure {
	e, found := img.Erasure(id)
	if !found {
		return nil
	}
	erasure := &Erasure{ID: id.Hex() + "-" + img.ClusterID.Hex(), KeyList: e.KeyList, OrderedAt: e.OrderedAt}
	erasure.Epochs = map[int32]int32{}
	for i, p := range e.Partitions {
		erasure.Ends, erasure.Epochs[int32(i)] = append(erasure.Ends, p.End), int32(p.Epoch)
	}
	return erasure
}

func (m *Manager) removed(ctx context.Context, from RemovedFrom) (records int64, _ error) {
	table, err := m.update(from.Job, nil)
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, pinTimeout)
	defer cancel()
	if err := m.options.CatchUp(ctx); err != nil {
		return 0, fmt.Errorf("look up the topic's erasures: %w", err)
	}
	for _, e := range m.options.Image().Erasures {
		if e.TopicID != table.TopicID || int(from.Partition) >= len(e.Partitions) {
			continue
		}
		switch p := e.Partitions[from.Partition]; {
		case p.End <= from.Offset:
		case e.Stage == image.ErasureRewriting && p.Next < p.End:
			return math.MaxInt64, nil
		default:
			records += p.Records
		}
	}
	return records, nil
}

func (m *Manager) erased(ctx context.Context, erased Erased) (none struct{}, err error) {
	table, err := m.update(erased.Job, nil)
	if err == nil {
		err = m.checkErased(table, erased.UUID)
	}
	if err != nil {
		return none, err
	}
	ctx, cancel := context.WithTimeout(ctx, pinTimeout)
	defer cancel()
	// Release the pin of any export plan that the erasure has discarded.
	if _, err := m.options.Pin(ctx, table.TopicID, nil); err != nil {
		return none, err
	}
	return none, m.options.Propose(ctx, command.ConfirmTable{
		ID: table.Erasure, Table: table.Table, Rows: erased.Rows, Unreached: erased.Unreached,
	})
}

// WithKeyDecoder starts a separate export process, and calls use with a function that decodes record keys into the
// forms in which the topic's table stores them. If the topic has no table that decodes keys, the function is nil and no
// process starts. unreached describes the rows that the decoded keys may fail to match.
func (m *Manager) WithKeyDecoder(ctx context.Context, topic *image.Topic,
	use func(decode func(keys [][]byte) ([][]byte, error)) error,
) (unreached []string, _ error) {
	table := Table{Topic: topic.Name, TopicID: topic.ID, Export: settings.ExportOf(topic.Configs)}
	if !table.DecodesKeys() {
		return nil, use(nil)
	}
	if m.options.Launch == nil {
		return nil, errEmbedded
	}
	stream, wait, err := m.options.Launch()
	if err != nil {
		return nil, fmt.Errorf("start the export process: %w", err)
	}
	conn := duplex.New(stream)
	serveSchemas(conn, m.options.Schemas)
	ctx, disconnect := context.WithCancel(ctx)
	var running errgroup.Group
	running.Go(func() error {
		conn.Run(ctx)
		return wait()
	})
	var failure error
	unknown := 0
	err = use(func(keys [][]byte) ([][]byte, error) {
		decoded, err := DecodeKeysCall.Call(ctx, conn, Keys{table, keys})
		unknown, failure = unknown+decoded.Unknown, err
		return decoded.Forms, err
	})
	disconnect()
	if died := running.Wait(); failure != nil {
		return nil, fmt.Errorf("decode the keys for table %s: %w", table.Table, cmp.Or(died, failure))
	}
	if unknown > 0 {
		unreached = []string{fmt.Sprintf("table %s, if it decoded a key with a schema that is deleted or is not the first "+
			"type of a version of %s-key (keys without a known schema id: %d)", table.Table, topic.Name, unknown)}
	}
	return unreached, err
}
