package export

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strconv"
	"strings"

	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// LedgerFolder is the part of a destination that is not the table. Nothing in it is called .parquet: some readers
	// look into folders that begin with an underscore.
	LedgerFolder = "_firn"
	// DeadFolder holds the records that are no rows.
	DeadFolder = LedgerFolder + "/dead/"
	// maxDocumentBytes has room for a plan of a million ranges.
	maxDocumentBytes = 256 << 20
	// maxStrangers is how many files of a destination without a ledger are looked at.
	maxStrangers = 10_000
)

// Ledger is the record of all exports into one destination.
type Ledger struct{ Bucket objectstore.Bucket }

func planKey(number int) string    { return fmt.Sprintf("%s/%010d.json", LedgerFolder, number) }
func doneKey(number int) string    { return fmt.Sprintf("%s/%010d.done", LedgerFolder, number) }
func workFolder(number int) string { return fmt.Sprintf("%s/work/%010d/", LedgerFolder, number) }
func pinKey(plan *Plan) string     { return workFolder(plan.Number) + "pin-" + plan.ID + ".json" }

// Newest reads the last plan; nil if there is none.
func (l Ledger) Newest(ctx context.Context) (*Plan, error) {
	newest := 0
	err := l.Bucket.List(ctx, LedgerFolder+"/0", "", func(info objectstore.ObjectInfo) error {
		digits, _, _ := strings.Cut(path.Base(info.Key), ".")
		if number, err := strconv.Atoi(digits); err == nil {
			newest = max(newest, number)
		}
		return nil
	})
	if err != nil || newest == 0 {
		return nil, err
	}
	return l.Plan(ctx, newest)
}

// Plan reads a plan.
func (l Ledger) Plan(ctx context.Context, number int) (*Plan, error) {
	var plan Plan
	switch found, err := l.read(ctx, planKey(number), &plan); {
	case err != nil:
		return nil, err
	case !found || plan.Number != number:
		return nil, fmt.Errorf("plan %s is missing from the destination", planKey(number))
	}
	if err := plan.check(); err != nil {
		return nil, fmt.Errorf("plan %s is unusable: %w", planKey(number), err)
	}
	return &plan, nil
}

// Begin writes a plan down, unless another one has got its number. A pin that is not nil is kept until the commit, so
// that every task reads the same objects.
func (l Ledger) Begin(ctx context.Context, plan *Plan, pin json.RawMessage) error {
	if pin != nil {
		if err := l.write(ctx, pinKey(plan), pin); err != nil {
			return err
		}
	}
	created, err := l.create(ctx, planKey(plan.Number), plan)
	if err == nil && !created {
		return fmt.Errorf("%w: it has just written plan %d", ErrBusy, plan.Number)
	}
	return err
}

// Pin reads the pin that a plan was begun with.
func (l Ledger) Pin(ctx context.Context, plan *Plan, into any) (found bool, err error) {
	return l.read(ctx, pinKey(plan), into)
}

// Done tells whether a plan is committed, and with what result.
func (l Ledger) Done(ctx context.Context, plan *Plan) (totals Totals, done bool, err error) {
	done, err = l.read(ctx, doneKey(plan.Number), &totals)
	return totals, done, err
}

// checkNoFiles refuses a destination that has files of the topic but has lost its ledger.
func (l Ledger) checkNoFiles(ctx context.Context, topicID string) error {
	seen := 0
	return l.Bucket.List(ctx, "", "", func(info objectstore.ObjectInfo) error {
		folder, name := path.Split(info.Key)
		if strings.HasPrefix(name, topicID+"-") && (folder == "" || strings.HasPrefix(folder, ByDay+"=")) {
			return fmt.Errorf("the destination has %s but no plan in %s/, so records would be exported twice: restore %[2]s/, "+
				"or export to an empty directory", info.Key, LedgerFolder)
		}
		if seen++; seen == maxStrangers {
			return fs.SkipAll
		}
		return nil
	})
}

func (l Ledger) read(ctx context.Context, key string, into any) (found bool, err error) {
	info, err := l.Bucket.Stat(ctx, key)
	data := make([]byte, min(info.Size, maxDocumentBytes))
	if err == nil {
		_, err = l.Bucket.Get(ctx, key, 0, data)
	}
	if errors.Is(err, objectstore.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if err := json.Unmarshal(data, into); err != nil {
		return false, fmt.Errorf("%s in the destination is %w: %w", key, errDamaged, err)
	}
	return true, nil
}

var errDamaged = errors.New("corrupt")

func (l Ledger) write(ctx context.Context, key string, document any) error {
	data, err := json.Marshal(document)
	if err != nil {
		return err
	}
	return l.Bucket.Put(ctx, key, bytes.NewReader(data), int64(len(data)), objectstore.PutOptions{})
}

func (l Ledger) create(ctx context.Context, key string, document any) (created bool, err error) {
	data, err := json.Marshal(document)
	if err != nil {
		return false, err
	}
	return l.Bucket.PutIfAbsent(ctx, key, data)
}
