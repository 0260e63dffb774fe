package where

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/internal/schema"
)

// openEnvelope takes the place of the first scan of a document that is in Kafka Connect's envelope, and reports whether
// it is. The fields of the payload then have their own names and their logical types, as in a table.
func (e *Evaluator) openEnvelope(d *document) (opened bool) {
	isStored := func(child *node) bool { return schema.InEnvelope(child.name) }
	if !slices.ContainsFunc(d.children, func(child *node) bool { return !isStored(child) }) {
		return false
	}
	payload, err := d.connect.Decode(d.raw)
	if err == nil && payload.JSON == nil {
		return false
	}
	envelope := d.raw
	e.spend(int64(len(envelope))/bytesPerStep, int64(len(payload.JSON)))
	d.raw, d.payload, d.marked = payload.JSON, payload.JSON, err == nil
	e.scan(&d.node)
	d.raw = envelope
	if err != nil {
		d.record, d.unresolved = true, undecodableError{fmt.Errorf("the %s cannot be decoded: %w", d.name, err)}
	}
	for _, child := range d.children {
		if isStored(child) {
			child.raw = jsonscan.Member(envelope, child.name)
		}
	}
	return true
}
