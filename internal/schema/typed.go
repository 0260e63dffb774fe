package schema

import (
	"bytes"
	"encoding/json"
	"math"
	"strconv"
	"sync"

	"github.com/firnlog/firn/internal/schema/logical"
)

// appendTypedFloat appends a number that cannot be mistaken for an integer. NaN is null.
func appendTypedFloat(dst []byte, number float64, bits int) []byte {
	switch {
	case math.IsNaN(number):
		return append(dst, "null"...)
	case math.IsInf(number, 1):
		return append(dst, "1e999"...)
	case math.IsInf(number, -1):
		return append(dst, "-1e999"...)
	}
	format, start := byte('f'), len(dst)
	if size := math.Abs(number); size != 0 && (size < 1e-6 || size >= 1e21) {
		format = 'e'
	}
	if dst = strconv.AppendFloat(dst, number, format, -1, bits); !bytes.ContainsAny(dst[start:], ".e") {
		dst = append(dst, ".0"...)
	}
	return dst
}

// appendTypedDecimal appends a decimal that cannot be mistaken for an integer.
func appendTypedDecimal(dst, unscaled []byte, scale int64) ([]byte, error) {
	const exactBytes = 6 // a double holds any such integer
	switch {
	case len(unscaled) > maxDecimalBytes || scale > maxPrecision || scale < -maxPrecision:
		return dst, errTooLarge
	case scale == 0 || len(unscaled) > exactBytes:
		return appendMarked(dst, MarkDecimal, logical.AppendDecimal(nil, unscaled, int(scale))), nil
	}
	return logical.AppendDecimal(dst, unscaled, int(scale)), nil
}

func appendText(dst []byte, text string) []byte {
	quoted, _ := json.Marshal(text) // a string cannot fail
	return append(dst, quoted...)
}

// plans holds what has been worked out for pairs of a writer's type and the newest type. Plans are made when a value
// needs them, because types may be recursive, and have many more pairs than values use.
type plans[Pair comparable, Plan any] struct{ made sync.Map }

// lazily returns a function that returns the plan of a pair.
func (p *plans[Pair, Plan]) lazily(pair Pair, plan func(Pair) *Plan) func() *Plan {
	return sync.OnceValue(func() *Plan { return p.of(pair, plan) })
}

func (p *plans[Pair, Plan]) of(pair Pair, plan func(Pair) *Plan) *Plan {
	found, known := p.made.Load(pair)
	if !known {
		found, _ = p.made.LoadOrStore(pair, plan(pair))
	}
	made, _ := found.(*Plan)
	return made
}
