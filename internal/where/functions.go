package where

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"
	"time"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/functions"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/overloads"
	"cel.dev/cel-go/common/stdlib"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"

	"github.com/firnlog/firn/internal/pattern"
	"github.com/firnlog/firn/internal/records"
)

// function takes one or two arguments, which are neither errors nor null. With one, b is nil. It returns nil if it does
// not accept their types.
type function func(a, b ref.Val) ref.Val

// call applies a function. text is its place in the expression.
func (e *Evaluator) call(text string, f function, a, b ref.Val) ref.Val {
	if a == types.NullValue || b == types.NullValue || !e.spend(1+(length(a)+length(b))/bytesPerStep, 0) {
		return e.missing
	}
	switch result := f(a, b).(type) {
	case nil:
		return e.mistyped(text, a, b)
	case *types.Err:
		// CEL's message may quote a text argument, which can be private and of any length.
		if length(a)+length(b) > 0 || strings.HasPrefix(result.Error(), "no such overload") {
			return e.mistyped(text, a, b)
		}
		return e.fail(fmt.Errorf("%s fails: %w", text, result))
	default:
		e.spend(0, length(result))
		return result
	}
}

// mistyped fails the record because a part of the expression does not accept its operands.
func (e *Evaluator) mistyped(text string, operands ...ref.Val) ref.Val {
	var kinds []string
	for _, operand := range operands {
		if operand == types.NullValue {
			return e.missing
		}
		if operand != nil {
			kinds = append(kinds, describe(operand))
		}
	}
	given, advice := strings.Join(kinds, " and "), ""
	switch {
	case len(kinds) == 2 && strings.Contains(given, "a time"), strings.HasPrefix(text, "timestamp("):
		advice = `; write a time as "2026-03-01" or "2026-03-01T12:00:00Z"`
	case given == "text and a number", given == "a number and text":
		advice = "; check the quotes, or convert with double(…) or string(…)"
	case given == "text":
		given = "this text"
	}
	return e.fail(fmt.Errorf("%s cannot be applied to %s%s", text, given, advice))
}

func describe(value ref.Val) string {
	switch value.(type) {
	case types.Int, types.Uint, types.Double:
		return "a number"
	case types.String:
		return "text"
	case types.Bool:
		return "a boolean"
	case types.Timestamp:
		return "a time"
	case types.Duration:
		return "a duration"
	case types.Bytes:
		return "bytes"
	case types.Null:
		return "null"
	case traits.Lister:
		return "a list"
	case traits.Mapper:
		return "an object"
	}
	return "a type"
}

// length returns the size of text or bytes, and 0 for other values.
func length(value ref.Val) int64 {
	switch value := value.(type) {
	case types.String:
		return int64(len(value))
	case types.Bytes:
		return int64(len(value))
	}
	return 0
}

// function returns the implementation of a call.
func (c *compiler) function(name string, args []ast.Expr) (function, error) {
	switch name {
	case operators.Equals:
		return c.equal, nil
	case operators.NotEquals:
		return func(a, b ref.Val) ref.Val {
			if same, comparable := c.equal(a, b).(types.Bool); comparable {
				return !same
			}
			return nil
		}, nil
	case operators.In:
		return c.in, nil
	case overloads.Matches:
		return c.matcher(args)
	}
	standard, err := standardFunction(name, len(args))
	if err != nil {
		return nil, err
	}
	switch name {
	case operators.Less, operators.LessEquals, operators.Greater, operators.GreaterEquals:
		return func(a, b ref.Val) ref.Val { return standard(forComparison(a, b)) }, nil
	case operators.Add, operators.Subtract, operators.Multiply, operators.Divide:
		return func(a, b ref.Val) ref.Val {
			c.spend(0, joinedBytes(a, b))
			return standard(asDoubles(asTimes(a, b)))
		}, nil
	case overloads.TypeConvertTimestamp:
		return func(a, b ref.Val) ref.Val { return standard(asTime(a), b) }, nil
	}
	if strings.HasPrefix(name, "get") && len(args) == 2 {
		return func(a, zone ref.Val) ref.Val {
			c.spend(zoneSteps, 0)
			return standard(a, zone)
		}, nil
	}
	return standard, nil
}

// standardFunction returns a function of CEL's standard library.
func standardFunction(name string, args int) (function, error) {
	for _, declared := range stdlib.Functions() {
		if declared.Name() != name {
			continue
		}
		bindings, err := declared.Bindings()
		if err != nil || len(bindings) == 0 {
			break
		}
		for _, overload := range declared.OverloadDecls() {
			if len(overload.ArgTypes()) == args && args <= 2 {
				return adapt(bindings[len(bindings)-1]), nil // the last one chooses among the others
			}
		}
		return nil, fmt.Errorf("%s has the wrong number of arguments", name)
	}
	return nil, fmt.Errorf("unknown function %s: the common ones are contains, startsWith, endsWith, matches, size, has, "+
		"exists, all, int, double, string, timestamp and duration", name)
}

func adapt(binding *functions.Overload) function {
	return func(a, b ref.Val) ref.Val {
		switch {
		case binding.OperandTrait != 0 && !a.Type().HasTrait(binding.OperandTrait):
			return nil
		case b == nil && binding.Unary != nil:
			return binding.Unary(a)
		case b == nil:
			return binding.Function(a)
		case binding.Binary != nil:
			return binding.Binary(a, b)
		}
		return binding.Function(a, b)
	}
}

// joinedBytes returns the memory that a + b adds if both are lists.
func joinedBytes(a, b ref.Val) (bytes int64) {
	for _, value := range [...]ref.Val{a, b} {
		if list, isList := value.(traits.Lister); isList {
			size, _ := list.Size().(types.Int)
			bytes += int64(size) * valueBytes
		}
	}
	return bytes
}

// asDoubles converts an integer to a double if the other operand is one, because JSON writes 100.0 as 100.
func asDoubles(a, b ref.Val) (_, _ ref.Val) {
	if (a.Type() == types.DoubleType || b.Type() == types.DoubleType) && isNumber(a) && isNumber(b) {
		return a.ConvertToType(types.DoubleType), b.ConvertToType(types.DoubleType)
	}
	return a, b
}

func isNumber(value ref.Val) bool {
	switch value.(type) {
	case types.Int, types.Uint, types.Double:
		return true
	}
	return false
}

// asTimes converts text to a time if the other operand is one, because JSON has no type for times.
func asTimes(a, b ref.Val) (_, _ ref.Val) {
	_, first := a.(types.Timestamp)
	if _, second := b.(types.Timestamp); first || second {
		return asTime(a), asTime(b)
	}
	return a, b
}

// forComparison is like asTimes, and also converts two texts if both are times. Their order as text would depend on
// their offsets and on the digits of their fractions.
func forComparison(a, b ref.Val) (_, _ ref.Val) {
	if startsLikeDate(a) && startsLikeDate(b) {
		if first, second := asTime(a), asTime(b); first.Type() == second.Type() {
			return first, second
		}
	}
	return asTimes(a, b)
}

func startsLikeDate(value ref.Val) bool {
	text, _ := value.(types.String)
	return len(text) >= len(time.DateOnly) && text[4] == '-' && text[7] == '-'
}

// asTime converts text that is a date such as 2026-03-01, which may be followed by a time of day in any form that
// --since accepts. It returns other values unchanged.
func asTime(value ref.Val) ref.Val {
	const longest = len("2006-01-02 15:04:05.999999999 +07:00")
	if text, _ := value.(types.String); startsLikeDate(value) && len(text) <= longest {
		if parsed, err := records.ParseMoment(string(text)); err == nil {
			return types.Timestamp{Time: parsed.UTC()}
		}
	}
	return value
}

// equal is CEL's ==, except that it rejects operands of different types.
func (e *Evaluator) equal(a, b ref.Val) ref.Val {
	if a, b = forComparison(a, b); a.Type() != b.Type() && (!isNumber(a) || !isNumber(b)) {
		return nil
	}
	return types.Bool(e.same(a, b))
}

// same compares values of any types, and pays for each item of a list or object.
func (e *Evaluator) same(a, b ref.Val) bool {
	if !e.spend(1+length(a)/bytesPerStep, 0) {
		return false
	}
	first, isContainer := a.(container)
	if !isContainer {
		return types.Equal(a, b) == types.True
	}
	second, isContainer := b.(container)
	if !isContainer || a.Type() != b.Type() || first.Size() != second.Size() {
		return false
	}
	for i, items := types.Int(0), first.Iterator(); items.HasNext() == types.True; i++ {
		key := items.Next()
		if a.Type() == types.ListType {
			key = i
		}
		if !e.spend(length(key)/bytesPerStep, 0) || !e.same(first.Get(key), second.Get(key)) {
			return false
		}
	}
	return true
}

// container is a list or an object.
type container interface {
	traits.Indexer
	traits.Iterable
	traits.Sizer
}

// in looks for a value among the items of a list or the names of an object. It rejects a value that can be compared
// with none of them.
func (e *Evaluator) in(value, among ref.Val) ref.Val {
	all, isContainer := among.(container)
	if !isContainer {
		return nil
	}
	var fits, misfits bool
	for items := all.Iterator(); items.HasNext() == types.True && e.spend(1, 0); {
		item := items.Next()
		switch e.equal(value, item) {
		case types.True:
			return types.True
		case types.False:
			fits = true
		default:
			misfits = misfits || item != types.NullValue
		}
	}
	if misfits && !fits {
		return nil
	}
	return types.False
}

// index returns an item of a list, or a field of an object.
func (e *Evaluator) index(use *usage, from, key ref.Val) ref.Val {
	all, isContainer := from.(container)
	if from == types.NullValue || !e.spend(1+length(key)/bytesPerStep, 0) {
		return e.missing
	}
	if use.tried = true; !isContainer || from.Type() == types.ListType && !isNumber(key) {
		return e.mistyped(use.text, from)
	}
	var found ref.Val
	if object, isObject := from.(traits.Mapper); isObject {
		found, _ = object.Find(key)
	} else {
		found = all.Get(key)
	}
	if found == nil || types.IsError(found) {
		return e.missing
	}
	if use.seen = true; found == types.NullValue {
		return e.missing
	}
	return found
}

// matcher compiles the pattern of matches().
func (c *compiler) matcher(args []ast.Expr) (function, error) {
	var text types.String
	constant := len(args) == 2
	if constant {
		text, constant = args[1].AsLiteral().(types.String)
	}
	if !constant {
		return nil, errors.New(`use FIELD.matches("PATTERN"), with the pattern in quotes`)
	}
	compile := regexp.Compile
	if c.options.Limits != nil {
		compile = pattern.Compile
	}
	compiled, err := compile(string(text))
	if err != nil {
		return nil, err
	}
	parsed, err := syntax.Parse(string(text), syntax.Perl)
	if err != nil {
		return nil, err
	}
	size := int64(pattern.Size(parsed))
	c.spend(int64(pattern.ParseCost(string(text))), size*valueBytes)
	return func(a, _ ref.Val) ref.Val {
		subject, isText := a.(types.String)
		if !isText {
			return nil
		}
		return types.Bool(c.spend(size*int64(len(subject))/patternStepsPerStep, 0) && compiled.MatchString(string(subject)))
	}, c.fatal
}
