package where

import (
	"slices"
	"strings"
	"time"

	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"

	"github.com/firnlog/firn/internal/query/records"
	terms "github.com/firnlog/firn/internal/query/term"
)

// asTimes converts text to a time if the other operand is one, because JSON has no type for times.
func (e *Evaluator) asTimes(a, b ref.Val) (_, _ ref.Val) {
	_, first := a.(types.Timestamp)
	if _, second := b.(types.Timestamp); first || second {
		return e.asTime(a), e.asTime(b)
	}
	return a, b
}

// forComparison is like asTimes, and also converts two texts if both are times. Their order as text would depend on
// their offsets and on the digits of their fractions.
func (e *Evaluator) forComparison(a, b ref.Val) (_, _ ref.Val) {
	if isNumber(a) && isNumber(b) {
		return a, b
	}
	if startsLikeDate(a) && startsLikeDate(b) {
		if first, second := e.asTime(a), e.asTime(b); first.Type() == second.Type() {
			return first, second
		}
	}
	if first, isClock := timeOfDay(a); isClock {
		if second, isClock := timeOfDay(b); isClock {
			return types.Int(first), types.Int(second)
		}
	}
	return e.asTimes(e.asTypeOf(a, b), e.asTypeOf(b, a))
}

// clock is a time of day in nanoseconds.
type clock int64

// timeOfDay parses text such as 9:00, 24:00 or 21:30:15.5.
func timeOfDay(value ref.Val) (_ clock, valid bool) {
	text, _ := value.(types.String)
	at, valid := terms.ParseTimeOfDay(string(text))
	return clock(at), valid
}

func isTimeOfDay(value ref.Val) bool {
	_, valid := timeOfDay(value)
	return valid
}

// ordering returns <, <=, > or >=. It does not accept a time of day together with a constant such as "9am", whose
// order as text would be meaningless.
func (e *Evaluator) ordering(standard function, operands []term) function {
	odd := slices.ContainsFunc(operands, func(operand term) bool {
		text, _ := operand.constant.(types.String)
		return text != "" && '0' <= text[0] && text[0] <= '9' && !isTimeOfDay(text)
	})
	return func(a, b ref.Val) ref.Val {
		if odd && (isTimeOfDay(a) || isTimeOfDay(b)) {
			return nil
		}
		return standard(e.forComparison(a, b))
	}
}

func startsLikeDate(value ref.Val) bool {
	text, _ := value.(types.String)
	return len(text) >= len(time.DateOnly) && len(text) <= terms.MaxTimeBytes && text[4] == '-' && text[7] == '-'
}

// asTime converts text that is a date such as 2026-03-01, which may be followed by a time of day in any form that
// --since accepts. It returns other values unchanged.
func (e *Evaluator) asTime(value ref.Val) ref.Val {
	if !startsLikeDate(value) {
		return value
	}
	text, _ := value.(types.String)
	if known, found := e.times[text]; found {
		return known
	}
	layout := time.RFC3339Nano
	switch {
	case len(text) == len(time.DateOnly):
		layout = time.DateOnly
	case text[len(time.DateOnly)] == ' ':
		layout = time.DateTime
	}
	e.spend(buildSteps, 0)
	parsed, err := time.Parse(layout, string(text))
	if err != nil && e.spend(slowParseSteps, 0) {
		parsed, err = records.ParseMoment(string(text))
	}
	if err != nil {
		return value
	}
	return types.Timestamp{Time: parsed.UTC()}
}

// noteTime converts a constant that looks like a time, so that asTime need not do so for each record.
func (c *compiler) noteTime(value ref.Val) {
	if text, _ := value.(types.String); startsLikeDate(value) {
		c.times[text] = c.asTime(value)
	}
}

// inZone returns a function such as getHours(ZONE), given its forms without and with a zone. The library would read the
// zone's file at each call.
func (e *Evaluator) inZone(inUTC, standard function) function {
	var loaded types.String
	zone := time.UTC
	return func(a, b ref.Val) ref.Val {
		moment, isTime := a.(types.Timestamp)
		name, isText := b.(types.String)
		if !isTime || !isText || len(name) > maxParsedBytes {
			return nil
		}
		if strings.Contains(string(name), ":") { // an offset
			e.spend(buildSteps, 0)
			return standard(a, b)
		}
		if name != loaded && e.spend(zoneSteps, 0) {
			next, err := time.LoadLocation(string(name))
			if err != nil {
				return nil
			}
			loaded, zone = name, next
		}
		_, offset := moment.In(zone).Zone()
		return inUTC(types.Timestamp{Time: moment.UTC().Add(time.Duration(offset) * time.Second)}, nil)
	}
}
