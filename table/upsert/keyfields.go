package upsert

import (
	"slices"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/connect"
)

// These limits keep History.KeyFields within a few MiB, even if keys are maps with unbounded field names.
const (
	maxKeySources   = 1000
	maxKeyFields    = 32
	maxKeyNameBytes = 128
)

const rekeyedAdvice = "if a key field was renamed, new records no longer replace or remove the earlier rows: produce " +
	"those keys again, and delete the rows whose kafka_key has the old name"

// seeKeyFields records the field names of a key's identity in the history. If earlier keys of the source table lacked
// one, it sets c.newKeyField, and if this key also lacks one of theirs, it records a possible rename. It skips opaque
// keys, and keys with a known shape, whose changes origin.keyForm detects reliably.
func (c *Changes) seeKeyFields(event *connect.Event, key []byte, at place) {
	if event.Key != nil || event.KeySchema == nil && len(event.Source) == 0 || jsonscan.ByteAt(key, 0) != '{' {
		return
	}
	known, seen := c.history.KeyFields[string(event.Source)]
	if !seen && (len(c.history.KeyFields) >= maxKeySources || event.Record.Value == nil) {
		return // Debezium's tombstones do not name their source table
	}
	earlier := known
	jsonscan.Members(key, func(quoted, _ []byte) {
		name := quoted[1 : len(quoted)-1]
		if len(known) >= maxKeyFields || len(name) > maxKeyNameBytes ||
			slices.ContainsFunc(known, func(field string) bool { return c.identity.isNamed(field, quoted) }) {
			return
		}
		known = append(known, string(name))
		c.history.KeyFields[string(event.Source)] = known
		if seen {
			c.newKeyField = string(name)
		}
	})
	if len(known) > len(earlier) && !c.hasKeyFields(key, earlier) && !slices.Contains(c.history.Rekeyed, at) {
		c.history.Rekeyed = append(c.history.Rekeyed, at)
	}
}

func (c *Changes) hasKeyFields(key []byte, fields []string) bool {
	missing := slices.Clone(fields)
	jsonscan.Members(key, func(quoted, _ []byte) {
		missing = slices.DeleteFunc(missing, func(field string) bool { return c.identity.isNamed(field, quoted) })
	})
	return len(missing) == 0
}

// NewKeyField returns a key field that first appeared in this run, or "". The field may have been renamed or added, or
// may just be optional. Keys with a known connect.Shape are not checked.
func (c *Changes) NewKeyField() string { return c.newKeyField }

// rekeyed counts the possible renames among this run's records. They come from the history, because an attempt whose
// commit has failed may already have stored the new names. The misfit does not name the field, which is data in a map.
func (c *Changes) rekeyed() (misfits []columns.Misfit) {
	for _, at := range c.history.Rekeyed {
		if c.isNew(&at) {
			misfits = columns.AddMisfit(misfits, columns.Misfit{Kind: columns.Rekeyed, Values: 1, Advice: rekeyedAdvice})
		}
	}
	return misfits
}
