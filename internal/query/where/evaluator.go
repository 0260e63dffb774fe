package where

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/schema"
)

// Options are the surroundings of an Evaluator.
type Options struct {
	// Decode decodes a key or value that has a schema id. topic is the record's Topic field.
	Decode func(topic string, frame schema.Frame) (schema.Decoded, error)
	// Topic is record.topic, for records whose Topic field is not set.
	Topic string
	// StoredKeys and StoredValues turn off the decoding of schema ids, unless a field within that part is named.
	StoredKeys, StoredValues bool
	// NumericKeys makes record.key a number, where it is otherwise text.
	NumericKeys bool
	// Limits is set in a broker.
	Limits *Limits
}

// Evaluator applies one expression and one list of fields to records. It is not safe for concurrent use.
type Evaluator struct {
	options Options
	strict  bool
	program code                     // nil without an expression
	times   map[types.String]ref.Val // what asTime returns for the constants of the expression
	tree    *ast.AST                 // of the expression
	fields  []field
	usages  []*usage
	missing ref.Val // the value of a field that is absent or null
	counts  Counts
	matched bool     // some record has
	first   [2]error // the first type error, and the first undecodable record

	inOrder   bool
	watched   []*watched
	histories map[topicPartition]*history
	current   *history

	record     *kgo.Record
	number     int64 // identifies the current record
	key, value document
	fault      error // the record's first type error or decoding error
	fatal      error // why the evaluation cannot go on
	meter
}

// New returns an Evaluator that matches all records, and has no fields.
func New(options Options) *Evaluator {
	e := &Evaluator{options: options, missing: types.NullValue, times: map[types.String]ref.Val{}}
	e.histories = map[topicPartition]*history{}
	e.key.init("key", schema.KeyHeader)
	e.value.init("value", schema.ValueHeader)
	return e
}

// SetExpression compiles the condition of Match. Most of its errors are a *SyntaxError.
func (e *Evaluator) SetExpression(text string) (err error) {
	if e.options.Limits != nil && len(text) > MaxLength {
		return fmt.Errorf("the expression is too long: the limit is %d bytes", MaxLength)
	}
	e.program, err = e.compile(text)
	return err
}

// SetStrict makes a type error or an undecodable record a *RecordError. By default, the record is counted and does not
// match. e may be nil.
func (e *Evaluator) SetStrict(strict bool) {
	if e != nil {
		e.strict = strict
	}
}

// RecordError is a type error in a record, or the reason why the record cannot be decoded.
type RecordError struct {
	Topic     string // may be empty
	Partition int32
	Offset    int64
	Err       error
}

func (e *RecordError) Error() string {
	if e.Topic != "" {
		return fmt.Sprintf("partition %d offset %d of topic %s: %v", e.Partition, e.Offset, e.Topic, e.Err)
	}
	return fmt.Sprintf("partition %d offset %d: %v", e.Partition, e.Offset, e.Err)
}

func (e *Evaluator) begin(record *kgo.Record) {
	e.number++
	e.record, e.fault, e.fatal, e.steps, e.bytes = record, nil, nil, 0, e.constantBytes
}

// Match reports whether the expression is true for a record. A nil Evaluator matches all records, and an expression
// matches no transaction marker. After an error, such as an unavailable registry, the caller must stop.
func (e *Evaluator) Match(record *kgo.Record) (bool, error) { return e.match(nil, record) }

func (e *Evaluator) match(tally *Tally, record *kgo.Record) (bool, error) {
	if e == nil || record.Attrs.IsControl() {
		return e == nil || e.program == nil, nil
	}
	e.begin(record)
	for _, use := range e.usages {
		if !use.seen && use.probe != nil { // && and || may skip a misspelled field in every record
			use.probe()
		}
	}
	result := e.evaluate()
	if e.fatal != nil {
		return false, e.stopped()
	}
	e.counts.Records++
	e.observe(tally, result == types.True, isNull(result))
	switch result := result.(type) {
	case types.Bool:
		e.matched = e.matched || bool(result)
		return bool(result), nil
	case types.Null:
		e.counts.Missing++
		return false, nil
	case *types.Err:
		e.fault = result.Unwrap()
	default:
		e.fault = fmt.Errorf("the expression is %s, not true or false", describe(result))
	}
	return false, e.countFault()
}

func (e *Evaluator) evaluate() ref.Val {
	if e.program == nil {
		return types.True
	}
	return e.program()
}

func (e *Evaluator) stopped() error {
	return fmt.Errorf("partition %d offset %d: %w", e.record.Partition, e.record.Offset, e.fatal)
}

// fail notes a fault of the current record, and returns it as a value. It counts only if it decides the result.
func (e *Evaluator) fail(err error) ref.Val {
	e.fault = cmp.Or(e.fault, err)
	return types.WrapErr(err)
}

func (e *Evaluator) countFault() error {
	count, first := &e.counts.TypeErrors, &e.first[0]
	if errors.As(e.fault, new(undecodableError)) {
		count, first = &e.counts.Undecodable, &e.first[1]
	}
	err := &RecordError{e.record.Topic, e.record.Partition, e.record.Offset, e.fault}
	*count++
	if *first == nil {
		*first = err
	}
	if e.strict {
		return err
	}
	return nil
}

// EndsEvaluation reports whether a decoding error says nothing about the record.
func EndsEvaluation(err error) bool {
	return errors.Is(err, schema.ErrUnavailable) || errors.Is(err, schema.ErrBusy) || errors.Is(err, context.Canceled) ||
		errors.Is(err, context.DeadlineExceeded)
}
