package tables

import (
	"cmp"
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/duplex"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// ErasedCall tells the node that a job's table has none of the records of its erasure any more.
	ErasedCall duplex.Method[Erased, struct{}] = 11
	// DecodeKeysCall asks the export process for the forms that some keys have in a table.
	DecodeKeysCall duplex.Method[Keys, [][]byte] = 12
)

// Erasure is what the export process needs of an image.Erasure.
type Erasure struct {
	// ID changes with a restore, which starts the erasure again.
	ID        string
	KeyList   string
	Ends      []int64 // by partition
	OrderedAt int64
}

// Erased is the request of ErasedCall.
type Erased struct {
	Job  JobID
	Rows int64
}

// Keys is the request of DecodeKeysCall.
type Keys struct {
	Table Table
	Keys  [][]byte
}

// dueErasure returns the id of the oldest erasure that waits for a topic's table, or zero.
func dueErasure(img *image.Image, topic image.Heading, table string) kafka.UUID {
	for _, e := range img.Erasures {
		if e.TopicID == topic.ID && e.AwaitsTable(table) && !settings.IsHeld(topic.Configs) {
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
	for _, p := range e.Partitions {
		erasure.Ends = append(erasure.Ends, p.End)
	}
	return erasure
}

func (m *Manager) erased(ctx context.Context, erased Erased) (none struct{}, err error) {
	table, err := m.update(erased.Job, nil)
	if err != nil {
		return none, err
	}
	ctx, cancel := context.WithTimeout(ctx, pinTimeout)
	defer cancel()
	if _, err := m.options.Pin(ctx, table.TopicID, nil); err != nil { // that of a plan which the erasure has dropped
		return none, err
	}
	return none, m.options.Confirm(ctx, command.ConfirmTable{ID: table.Erasure, Table: table.Table, Rows: erased.Rows})
}

// WithKeyDecoder calls use with a function that returns the forms that keys have in a topic's table. That takes an
// export process of its own. The function is nil unless the topic has a table that decodes keys.
func (m *Manager) WithKeyDecoder(ctx context.Context, topic *image.Topic,
	use func(decode func(keys [][]byte) ([][]byte, error)) error,
) error {
	table := Table{Topic: topic.Name, TopicID: topic.ID, Export: settings.ExportOf(topic.Configs)}
	if !table.DecodesKeys() {
		return use(nil)
	}
	if m.options.Launch == nil {
		return errEmbedded
	}
	stream, wait, err := m.options.Launch()
	if err != nil {
		return fmt.Errorf("start the export process: %w", err)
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
	err = use(func(keys [][]byte) (forms [][]byte, _ error) {
		forms, failure = DecodeKeysCall.Call(ctx, conn, Keys{table, keys})
		return forms, failure
	})
	disconnect()
	if died := running.Wait(); failure != nil {
		return fmt.Errorf("decode the keys for table %s: %w", table.Table, cmp.Or(died, failure))
	}
	return err
}
