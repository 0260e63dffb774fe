package upsert

import (
	"slices"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/table/connect"
)

// These limits keep History.KeyFields within a few MiB, even if keys are maps with unbounded field names.
const (
	maxKeySources   = 1000
	maxKeyFields    = 32
	maxKeyNameBytes = 128
)

// seeKeyFields records the field names of key in the history, and sets c.newKeyField if earlier keys of the source
// table lacked one. It skips opaque keys, and keys with a known shape, whose changes origin.keyForm detects reliably.
func (c *Changes) seeKeyFields(event *connect.Event, key []byte) {
	if event.Key != nil || event.KeySchema == nil && len(event.Source) == 0 || jsonscan.ByteAt(key, 0) != '{' {
		return
	}
	known, seen := c.history.KeyFields[string(event.Source)]
	if !seen && len(c.history.KeyFields) >= maxKeySources {
		return
	}
	jsonscan.Members(key, func(quoted, _ []byte) {
		name := quoted[1 : len(quoted)-1]
		if len(known) >= maxKeyFields || len(name) > maxKeyNameBytes ||
			slices.ContainsFunc(known, func(field string) bool { return field == string(name) }) {
			return
		}
		known = append(known, string(name))
		if c.history.KeyFields[string(event.Source)] = known; seen {
			c.newKeyField = string(name)
		}
	})
}

// NewKeyField returns a key field that first appeared in this run, or "". The field may have been renamed or added, or
// may just be optional. Keys with a known connect.Shape are not checked.
func (c *Changes) NewKeyField() string { return c.newKeyField }
