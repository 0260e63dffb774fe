package iceberg

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/retry"
)

// Errors of catalogs and commits.
var (
	ErrNoTable  = errors.New("the table does not exist")
	ErrConflict = errors.New("another writer changed the table")
	// ErrOutcomeUnknown means that a commit may have taken effect, or may still do so. Its files must not be deleted.
	ErrOutcomeUnknown = errors.New("the outcome of the commit is unknown")
)

const (
	// maxAttempts limits the commit attempts of one Transact call, including those lost to concurrent writers.
	maxAttempts = 30
	// maxFailures limits the consecutive failed commits during which no other writer has changed the table. It also limits
	// the attempts of Directory.Load.
	maxFailures = 5
)

// Catalog holds the current metadata of one table.
type Catalog interface {
	// Load returns the table, or ErrNoTable.
	Load(ctx context.Context) (*Table, error)
	// Create creates the table. It fails if the table exists.
	Create(ctx context.Context, definition Definition) (*Table, error)
	// Commit applies a commit that was prepared against base. The commit may have taken effect even if an error is
	// returned.
	Commit(ctx context.Context, base *Table, commit Commit) (*Table, error)
}

// Table is one version of a table, with access to its files.
type Table struct {
	*Metadata
	MetadataLocation string
	Storage          *Storage
	InDirectory      bool // its catalog is a Directory
	LowerCase        bool // its catalog requires lower-case names, so new columns get them
	// MaxMetadataBytes is its catalog's limit for Size, or 0 if no limit is known that a table is likely to reach.
	MaxMetadataBytes int
}

// LoadOrCreate returns the table, and creates it if it does not exist. An existing one may differ from the definition.
func LoadOrCreate(ctx context.Context, catalog Catalog, definition Definition) (*Table, error) {
	table, err := catalog.Load(ctx)
	if !errors.Is(err, ErrNoTable) {
		return table, err
	}
	if table, err = catalog.Create(ctx, definition); err == nil {
		return table, nil
	}
	// Another writer may have been faster, or the response was lost.
	if table, loadErr := catalog.Load(ctx); loadErr == nil {
		return table, nil
	}
	return nil, fmt.Errorf("create the table: %w", err)
}

// EvolveSchema ensures that the table has the wanted columns and properties, and commits only if something must change.
// Columns are matched by Index.ByName. New ones are appended as optional, and int, float and decimal columns are
// widened as needed. Nothing is dropped or narrowed. Files must be written with the field ids of the returned table.
func EvolveSchema(ctx context.Context, catalog Catalog, wanted []Field, properties map[string]string) (*Table, error) {
	return Transact(ctx, catalog, func(t *Table) (*Commit, error) {
		updates, err := t.evolve(wanted)
		if updates = append(updates, t.setProperties(properties)...); err != nil || len(updates) == 0 {
			return nil, err
		}
		return &Commit{Updates: updates, Requirements: []Requirement{
			{Type: AssertUUID, UUID: t.UUID},
			{Type: AssertSchema, SchemaID: new(t.CurrentSchemaID)},
			{Type: AssertLastColumnID, LastColumnID: new(t.LastColumnID)},
		}}, nil
	})
}

// Update adds a snapshot to the main branch. It loads the table, calls decide, and commits the change on the condition
// that main has not moved. After a failed commit it loads the table and calls decide again. Because that commit may
// have taken effect, decide must recognize its own change in the table, and then return nil.
//
// An error is ErrOutcomeUnknown unless it is certain that none of the changes was or will be committed.
func Update(ctx context.Context, catalog Catalog, decide func(*Table) (*Change, error)) (*Table, error) {
	var sent []*draft
	discardLost := func(t *Table) {
		sent = slices.DeleteFunc(sent, func(d *draft) bool {
			if !d.lost(t) {
				return false
			}
			_ = t.Storage.Delete(ctx, d.written...) // on failure, the files remain as orphans
			return true
		})
	}
	table, err := Transact(ctx, catalog, func(t *Table) (*Commit, error) {
		discardLost(t)
		change, err := decide(t)
		if change == nil || err != nil {
			return nil, err
		}
		d := t.withSchema(change.Schema).newDraft()
		commit, err := d.write(ctx, change)
		if err != nil {
			_ = t.Storage.Delete(ctx, d.written...) // the commit was never sent, so nothing refers to these files
			return nil, err
		}
		t.setSchema(&commit, change.Schema)
		sent = append(sent, d)
		return &commit, nil
	})
	if err != nil && len(sent) > 0 {
		return nil, fmt.Errorf("%w (%w)", err, ErrOutcomeUnknown)
	}
	if err == nil {
		discardLost(table)
	}
	return table, err
}

// Transact loads the table, calls prepare and sends the resulting commit, with the same retries as Update. It succeeds
// when a commit does, or when prepare returns nil.
func Transact(ctx context.Context, catalog Catalog, prepare func(*Table) (*Commit, error)) (*Table, error) {
	backoff := retry.Backoff{Min: 20 * time.Millisecond, Max: 2 * time.Second}
	var base *Table
	var failure error
	for attempts, failures := 0, 0; ; attempts++ {
		table, err := catalog.Load(ctx)
		if err != nil {
			return nil, errors.Join(err, failure)
		}
		// Detect a conflict by whether the table has changed, not by the commit's error: some catalogs report a conflict as a
		// bad request.
		switch {
		case base == nil:
		case table.UUID != base.UUID:
			return nil, errors.New("the table was dropped and recreated during the commit")
		case table.MetadataLocation == base.MetadataLocation && table.LastUpdatedMs == base.LastUpdatedMs:
			failures++
		default:
			failures = 0
		}
		commit, err := prepare(table)
		if err != nil {
			return nil, err
		}
		if commit == nil {
			return table, nil
		}
		if attempts == maxAttempts || failures == maxFailures {
			return nil, fmt.Errorf("commit failed %d times: %w", attempts, failure)
		}
		base = table
		if table, failure = catalog.Commit(ctx, base, *commit); failure == nil {
			return table, nil
		}
		delay := backoff.Next()
		if err := retry.Sleep(ctx, delay/2+time.Duration(newSnapshotID())%delay); err != nil {
			return nil, errors.Join(err, failure)
		}
	}
}
