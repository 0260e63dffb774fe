package where

import (
	"errors"
	"fmt"

	"github.com/firnlog/firn/internal/memory"
)

// The limits of an Evaluator that has Limits.
const (
	// MaxLength limits the bytes of an expression, and of a list of fields, which bounds the work to compile them.
	MaxLength = 1024
	// maxFields limits the paths in a list of fields. Each adds up to 2 KiB to a row of a search.
	maxFields = 32
	// maxSteps limits the work for one record, to about 0.1 s. A step is one node of the expression.
	maxSteps = 2_000_000
	// maxBytes limits the memory for one record. It is enough for a list of 200,000 numbers.
	maxBytes = 16 << 20
	// pauseSteps is the work between calls of Limits.Pause, about a millisecond.
	pauseSteps = 20_000
)

// The prices of operations.
const (
	bytesPerStep        = 32   // of text that is scanned or copied
	patternStepsPerStep = 4    // of a regular expression: its size times the bytes of the text
	zoneSteps           = 1000 // loading a time zone reads a file
	valueBytes          = 64   // the memory of an item in a list or object, without its text
)

// ErrLimit means that an expression needs too much time or memory for a record.
var ErrLimit = errors.New("the expression exceeds a broker's limit")

// Limits bound what an expression from a client may use.
type Limits struct {
	// Keep charges memory for the lifetime of the Evaluator.
	Keep func(bytes int64) error
	// Pause is called after about each millisecond of work. An error ends the evaluation.
	Pause func() error
}

// meter counts the cost of one record.
type meter struct {
	steps, bytes int64
	unpaused     int64 // steps since the last pause, across records
	kept         int64 // the memory beyond memory.Free that has been charged
}

// spend adds to the record's cost, and reports whether the evaluation may go on. If not, e.fatal says why.
func (e *Evaluator) spend(steps, bytes int64) bool {
	limits := e.options.Limits
	if limits == nil || e.fatal != nil {
		return e.fatal == nil
	}
	e.steps, e.unpaused, e.bytes = e.steps+steps, e.unpaused+steps, e.bytes+bytes
	switch {
	case e.steps > maxSteps:
		e.fatal = fmt.Errorf("%w of %d steps for a record: simplify it, or use `firn consume`", ErrLimit, maxSteps)
	case e.bytes > maxBytes:
		e.fatal = fmt.Errorf("%w of %d MiB for a record: simplify it, or use `firn consume`", ErrLimit, maxBytes>>20)
	case e.bytes > memory.Free+e.kept:
		if e.fatal = limits.Keep(e.bytes - e.kept); e.fatal == nil {
			e.kept = e.bytes
		}
	case e.unpaused > pauseSteps:
		e.unpaused, e.fatal = 0, limits.Pause()
	}
	return e.fatal == nil
}
