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

// maxParsedBytes limits the text that is converted to a number, a time or a time zone. The parsers quote it in errors.
const maxParsedBytes = 1024

// The prices of operations. One rule keeps an expression within the limits: an operation pays before it works. The size
// of a list or object says nothing about the work to visit it, because its items may be shared, as in
// [1].map(x, [x, x]).map(x, [x, x]). So only this package visits them, item by item. CEL's functions, which do not pay,
// get only scalars, and errors hold no values.
const (
	bytesPerStep        = 32   // of text that is scanned or copied
	namesPerScan        = 16   // looking for this many fields of an object doubles the work of scanning it
	patternStepsPerStep = 4    // of a regular expression: its size times the bytes of the text
	zoneSteps           = 1000 // loading a time zone reads a file
	patternParseSteps   = 40   // for a unit of pattern.ParseCost: a pattern is parsed three times
	buildSteps          = 4    // allocating a value, or parsing a short text
	faultSteps          = 20   // creating an error
	slowParseSteps      = 400  // a time in an unusual layout, or a double with many digits
	valueBytes          = 64   // the memory of a value that is read, without its text
	itemBytes           = 48   // of an item in a list that is built, with room to grow
	objectBytes         = 400  // of the smallest object
	patternPartBytes    = 256  // of an instruction of a regular expression, and its share of a matcher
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
	steps, bytes  int64
	constantBytes int64 // the memory of the compiled expression, which counts for each record
	unpaused      int64 // steps since the last pause, across records
	kept          int64 // the memory beyond memory.Free that has been charged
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
