package vfs

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"sync/atomic"
)

// ErrInjected is a generic error for fault injection.
var ErrInjected = errors.New("injected fault")

// NewFaulty returns a file system that calls fail, possibly concurrently, before each operation. If fail returns an
// error, the operation fails without being performed, unless the error is from ShortWrite or Afterwards. Op.Number
// counts all operations, so a loop can fail each in turn.
//
// As on Linux, a failed Close still closes the file. On a Mem, the data of a failed sync is lost in a crash even if a
// later sync succeeds.
func NewFaulty(fsys FS, fail func(op Op) error) FS {
	var count atomic.Int64
	return &hookedFS{inner: fsys, around: func(op Op, perform func(limit int64) error) error {
		op.Number = count.Add(1)
		injected := fail(op)
		if injected == nil {
			return perform(math.MaxInt64)
		}
		var partly *partlyDone
		switch {
		case errors.As(injected, &partly):
			if err := perform(partly.limit); err != nil {
				return err
			}
			injected = partly.err
		case op.Kind == OpClose:
			if err := perform(math.MaxInt64); err != nil {
				return err
			}
		}
		return &fs.PathError{Op: string(op.Kind), Path: op.Name, Err: injected}
	}}
}

// FailNumber returns a function for NewFaulty that fails only the operation with the given Op.Number, with ErrInjected.
func FailNumber(number int64) func(op Op) error {
	return func(op Op) error {
		if op.Number == number {
			return ErrInjected
		}
		return nil
	}
}

// ShortWrite returns an error for NewFaulty that makes a write store at most the given number of bytes and then fail
// with err. For other operations it acts like Afterwards.
func ShortWrite(bytes int64, err error) error { return &partlyDone{limit: bytes, err: err} }

// Afterwards returns an error for NewFaulty that lets the operation take effect and then fail with err.
func Afterwards(err error) error { return &partlyDone{limit: math.MaxInt64, err: err} }

type partlyDone struct {
	limit int64
	err   error
}

func (p *partlyDone) Error() string { return fmt.Sprintf("partially performed: %v", p.err) }

func (p *partlyDone) Unwrap() error { return p.err }
