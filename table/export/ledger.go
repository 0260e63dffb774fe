package export

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"path"
	"strconv"
	"strings"

	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// LedgerDir is the directory for firn's own state in a destination. No file in it ends in .parquet, because
	// some readers do not skip directories that begin with an underscore.
	LedgerDir = "_firn"
	// DeadLetterPrefix is the key prefix of the dead letters: records that could not be converted to rows.
	DeadLetterPrefix = LedgerDir + "/dead/"
	// maxDocumentBytes limits the size of a JSON document read from the ledger. It is enough for a plan of a million
	// ranges.
	maxDocumentBytes = 256 << 20
	// maxCheckedFiles limits how many files checkNoFiles examines.
	maxCheckedFiles = 10_000
)

// Ledger stores the plans and progress of the exports to one destination, as JSON objects under LedgerDir.
type Ledger struct {
	Bucket objectstore.Bucket
	// Cursor, if not nil, shortens listings of the ledger. Newest, Last, Commit, GiveUp and Trim update it, and must then
	// not be called concurrently.
	Cursor *Cursor
	// Part, if not nil, allows reading plans without their other splits. Such a plan must be used only for RunSplits.
	Part *SplitRange
}

// Cursor remembers plan numbers between runs, so that listings can start there. Otherwise each listing of a versioned
// bucket would scan the delete markers of all removed objects. The zero value starts at the first plan.
type Cursor struct {
	newest int // the highest plan number seen
	oldest int // Trim has removed all plans below this number
	swept  int // sweep has removed the receipts and pins of plans below this number
}

func (l Ledger) cursor() *Cursor {
	if l.Cursor == nil {
		return new(Cursor)
	}
	return l.Cursor
}

// list calls visit with the keys of the plans and commit markers whose plan number is at least from.
func (l Ledger) list(ctx context.Context, from int, visit func(key string)) error {
	after := ""
	if from > 1 {
		after = planKey(from - 1)
	}
	return l.Bucket.List(ctx, LedgerDir+"/0", after, func(info objectstore.ObjectInfo) error {
		visit(info.Key)
		return nil
	})
}

// numberOf returns the plan number in an object key, or 0.
func numberOf(key string) int {
	digits, _, _ := strings.Cut(path.Base(key), ".")
	if number, err := strconv.Atoi(digits); err == nil {
		return number
	}
	return 0
}

func planKey(number int) string    { return fmt.Sprintf("%s/%010d.json", LedgerDir, number) }
func doneKey(number int) string    { return fmt.Sprintf("%s/%010d.done", LedgerDir, number) }
func workFolder(number int) string { return fmt.Sprintf("%s/work/%010d/", LedgerDir, number) }
func pinKey(plan *Plan) string     { return plan.workFolder() + "pin-" + plan.ID + ".json" }

// Newest returns the plan with the highest number, or nil if there is none.
func (l Ledger) Newest(ctx context.Context) (*Plan, error) {
	newest, cursor := 0, l.cursor()
	err := l.list(ctx, cursor.newest, func(key string) { newest = max(newest, numberOf(key)) })
	if err == nil && newest == 0 && cursor.newest > 0 { // the ledger was emptied, or replaced by an older one
		*cursor = Cursor{}
		return l.Newest(ctx)
	}
	if err != nil || newest == 0 {
		return nil, err
	}
	cursor.newest = newest
	return l.Plan(ctx, newest)
}

// Plan reads and validates the plan with the given number.
func (l Ledger) Plan(ctx context.Context, number int) (*Plan, error) {
	var plan Plan
	switch found, err := l.readPlan(ctx, planKey(number), &plan); {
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

// Last implements Destination.
func (l Ledger) Last(ctx context.Context) (plan *Plan, committed bool, err error) {
	if plan, err = l.Newest(ctx); plan != nil {
		_, committed, err = l.Done(ctx, plan)
	}
	return plan, committed, err
}

// Begin implements Destination.
func (l Ledger) Begin(ctx context.Context, plan *Plan, pin json.RawMessage) error {
	if err := l.begin(ctx, plan, pin, planKey(plan.Number)); err != nil {
		return err
	}
	// Fail if a later plan exists: this plan's number may have been free only because Trim removed the original.
	return l.Bucket.List(ctx, LedgerDir+"/0", planKey(plan.Number), func(objectstore.ObjectInfo) error {
		return fmt.Errorf("%w: it is past plan %d", ErrBusy, plan.Number)
	})
}

// Trim removes old plans, which would slow down every run. It keeps the last 100, so that a stalled run still finds
// the number of its next plan taken.
func (l Ledger) Trim(ctx context.Context) error {
	const keptPlans = 100
	var keys []string
	cursor := l.cursor()
	err := l.list(ctx, cursor.oldest, func(key string) { keys = append(keys, key) })
	old := max(len(keys)-2*keptPlans, 0) // a plan has two objects
	if err == nil && old > 0 {
		err = l.Bucket.Delete(ctx, keys[:old]...)
	}
	if err == nil && len(keys) > 0 {
		cursor.oldest = numberOf(keys[old])
	}
	return err
}

func (l Ledger) begin(ctx context.Context, plan *Plan, pin json.RawMessage, key string) error {
	if pin != nil {
		if err := l.write(ctx, pinKey(plan), pin); err != nil {
			return err
		}
	}
	created, err := l.create(ctx, key, plan)
	if err == nil && !created {
		return fmt.Errorf("%w: it has just written plan %d", ErrBusy, plan.Number)
	}
	return err
}

// Pin reads the pin that was passed to Begin with plan, and unmarshals it into the given value.
func (l Ledger) Pin(ctx context.Context, plan *Plan, into any) (found bool, err error) {
	return l.read(ctx, pinKey(plan), into)
}

// Done reports whether a plan is committed, and with what result.
func (l Ledger) Done(ctx context.Context, plan *Plan) (totals Totals, done bool, err error) {
	done, err = l.read(ctx, doneKey(plan.Number), &totals)
	return totals, done, err
}

// checkNoFiles rejects a destination that has files of the topic but has lost its ledger.
func (l Ledger) checkNoFiles(ctx context.Context, topicID string) error {
	seen := 0
	return l.Bucket.List(ctx, "", "", func(info objectstore.ObjectInfo) error {
		folder, name := path.Split(info.Key)
		if strings.HasPrefix(name, topicID+"-") && (folder == "" || strings.HasPrefix(folder, ByDay+"=")) {
			return fmt.Errorf("the destination has %s but no plan in %s/, so records would be exported twice: restore %[2]s/, "+
				"or export to an empty directory", info.Key, LedgerDir)
		}
		seen++
		if seen == maxCheckedFiles {
			return fs.SkipAll
		}
		return nil
	})
}
