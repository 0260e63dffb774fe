package where

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode/utf8"

	"cel.dev/cel-go/common/functions"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/overloads"
	"cel.dev/cel-go/common/stdlib"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"

	"github.com/firnlog/firn/internal/pattern"
)

// function takes one or two arguments, which are neither errors nor null. With one, b is nil. It returns nil if it does
// not accept their types.
type function func(a, b ref.Val) ref.Val

// apply pays for reading the operands, and calls a function.
func (e *Evaluator) apply(at place, f function, a, b ref.Val) ref.Val {
	if result := undefined(a, b); result != nil {
		return result
	}
	size := length(a) + length(b)
	if !e.spend(1+size/bytesPerStep, 0) {
		return types.NullValue
	}
	switch result := f(a, b).(type) {
	case nil:
		return e.mistyped(at, a, b)
	case *types.Err:
		// CEL's message may quote a text argument, which can be private.
		if size > 0 || strings.HasPrefix(result.Error(), "no such overload") {
			return e.mistyped(at, a, b)
		}
		e.spend(faultSteps, 0)
		return e.fail(fmt.Errorf("%s fails: %w", at(), error(result)))
	default:
		return result
	}
}

// mistyped fails the record because a part of the expression does not accept its operands. b may be nil.
func (e *Evaluator) mistyped(at place, a, b ref.Val) ref.Val {
	e.spend(faultSteps, 0)
	err := &typeError{at: at, first: describe(a)}
	if b != nil {
		err.second = describe(b)
	}
	return e.fail(err)
}

// typeError has no values, and is formatted only if it is shown.
type typeError struct {
	at            place
	first, second string
}

func (e *typeError) Error() string {
	given, advice := strings.TrimSuffix(e.first+" and "+e.second, " and "), ""
	switch {
	case e.second != "" && strings.Contains(given, "a time"), strings.HasPrefix(e.at(), "timestamp("):
		advice = `; write a time as "2026-03-01" or "2026-03-01T12:00:00Z"`
	case given == "text and a number", given == "a number and text":
		advice = "; check the quotes, or convert with double(…) or string(…)"
	case given == "text and text" && strings.ContainsAny(e.at(), "<>"):
		advice = `; write a time of day as "9:00" or "21:30:15"`
	case given == "a list and a list", given == "an object and an object":
		advice = "; if their items differ in type, check the quotes, or convert with double(…) or string(…)"
	case given == "text":
		given = "this text"
	}
	return fmt.Sprintf("%s cannot be applied to %s%s", e.at(), given, advice)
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
func (c *compiler) function(name string, operands []term) (function, error) {
	switch name {
	case operators.Equals:
		return c.equal, nil
	case operators.NotEquals:
		return func(a, b ref.Val) ref.Val {
			if same, fits := c.equal(a, b).(types.Bool); fits {
				return !same
			}
			return nil
		}, nil
	case overloads.Matches:
		return c.matcher(operands)
	}
	standard, err := standardFunction(name, len(operands))
	if err != nil {
		return nil, err
	}
	switch name {
	case operators.Less, operators.LessEquals, operators.Greater, operators.GreaterEquals:
		return c.ordering(standard, operands), nil
	case operators.Add:
		return c.adder(standard), nil
	case operators.Subtract, operators.Multiply, operators.Divide:
		return func(a, b ref.Val) ref.Val { return standard(asDoubles(c.asTimes(a, b))) }, nil
	case overloads.Size:
		return func(a, _ ref.Val) ref.Val {
			if sized, hasSize := a.(traits.Sizer); hasSize {
				return sized.Size()
			}
			return nil
		}, nil
	case overloads.TypeConvertType:
		return func(a, _ ref.Val) ref.Val { kind, _ := a.Type().(ref.Val); return kind }, nil
	case overloads.TypeConvertDyn:
		return func(a, _ ref.Val) ref.Val { return a }, nil
	case overloads.TypeConvertString, overloads.TypeConvertBytes:
		if name == overloads.TypeConvertString {
			standard = withoutExponent(standard)
		}
		return func(a, _ ref.Val) ref.Val { return c.ifPaid(2*buildSteps, valueBytes+length(a), standard, a, nil) }, nil
	case overloads.TypeConvertTimestamp:
		return func(a, _ ref.Val) ref.Val {
			if a = c.asTime(a); a.Type() == types.TimestampType {
				return a
			}
			return c.convert(standard, a)
		}, nil
	case overloads.TypeConvertInt, overloads.TypeConvertUint, overloads.TypeConvertDouble, overloads.TypeConvertBool,
		overloads.TypeConvertDuration:
		return func(a, _ ref.Val) ref.Val { return c.convert(standard, a) }, nil
	}
	if strings.HasPrefix(name, "get") && len(operands) == 2 {
		return c.zoned(name, standard, operands[1].constant)
	}
	return standard, nil
}

// zoned returns a function such as getHours(ZONE). zone is nil unless it is constant.
func (c *compiler) zoned(name string, standard function, zone ref.Val) (function, error) {
	inUTC, err := standardFunction(name, 1)
	zoned := c.inZone(inUTC, standard)
	if err == nil && zone != nil {
		if _, valid := zoned(types.Timestamp{}, zone).(types.Int); !valid {
			err = errors.New(`unknown time zone: use a name such as "Europe/Oslo", or an offset such as "+01:00"`)
		}
	}
	return zoned, err
}

// ifPaid calls a function unless its price exceeds a limit.
func (e *Evaluator) ifPaid(steps, bytes int64, f function, a, b ref.Val) ref.Val {
	if !e.spend(steps, bytes) {
		return types.NullValue
	}
	return f(a, b)
}

// convert calls a conversion that parses text.
func (e *Evaluator) convert(standard function, value ref.Val) ref.Val {
	const plainDigits = 20
	text, _ := value.(types.String)
	switch {
	case len(text) > maxParsedBytes:
		return nil
	case len(text) > plainDigits || strings.ContainsAny(string(text), "eE"): // a double may need long division
		return e.ifPaid(slowParseSteps+int64(len(text)), 0, standard, value, nil)
	}
	return e.ifPaid(buildSteps, 0, standard, value, nil)
}

func (e *Evaluator) adder(standard function) function {
	return func(a, b ref.Val) ref.Val {
		first, isFirst := a.(traits.Lister)
		if second, isSecond := b.(traits.Lister); isFirst && isSecond {
			return e.join(first, second)
		}
		a, b = asDoubles(e.asTimes(a, b))
		return e.ifPaid(0, length(a)+length(b), standard, a, b)
	}
}

// standardFunction returns a function of CEL's standard library, which is given no list or object.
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
		case isContainer(a), isContainer(b), binding.OperandTrait != 0 && !a.Type().HasTrait(binding.OperandTrait):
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

// matcher compiles the pattern of matches().
func (c *compiler) matcher(operands []term) (function, error) {
	var text types.String
	isConstant := len(operands) == 2
	if isConstant {
		text, isConstant = operands[1].constant.(types.String)
	}
	if !isConstant {
		return nil, errors.New(`use FIELD.matches("PATTERN"), with the pattern in quotes`)
	}
	cost := int64(pattern.ParseCost(string(text)))
	if !c.spend(cost*patternParseSteps, cost*valueBytes) {
		return nil, c.fatal
	}
	parsed, err := syntax.Parse(string(text), syntax.Perl)
	if err != nil {
		return nil, err
	}
	size := int64(pattern.Size(parsed))
	if !c.spend(size*buildSteps, size*patternPartBytes) {
		return nil, c.fatal
	}
	compile := regexp.Compile
	if c.options.Limits != nil {
		// The empty group keeps Go from building a one-pass matcher, which takes 8 MB for ^\pL{990}$.
		compile, text = pattern.Compile, "()"+text
	}
	compiled, err := compile(string(text))
	if err != nil {
		return nil, err
	}
	word := requiredWord(parsed)
	return func(a, _ ref.Val) ref.Val {
		subject, isText := a.(types.String)
		if !isText {
			return nil
		}
		steps := buildSteps + size*int64(1+len(subject))/patternStepsPerStep
		return types.Bool(c.spend(steps, 0) && mayContain(string(subject), word) && compiled.MatchString(string(subject)))
	}, nil
}

// requiredWord returns ASCII text in lower case that each match of a pattern contains in some case, or "". Go's matcher
// skips ahead only to a prefix, and not with (?i).
func requiredWord(parsed *syntax.Regexp) (word string) {
	if parsed.Op == syntax.OpLiteral && isASCII(string(parsed.Rune)) {
		return strings.ToLower(string(parsed.Rune))
	}
	if parsed.Op == syntax.OpConcat || parsed.Op == syntax.OpCapture {
		for _, part := range parsed.Sub {
			if next := requiredWord(part); len(next) > len(word) {
				word = next
			}
		}
	}
	return word
}

func mayContain(text, word string) bool {
	return word == "" || !isASCII(text) || strings.Contains(strings.ToLower(text), word)
}

func isASCII(text string) bool {
	for i := range len(text) {
		if text[i] >= utf8.RuneSelf {
			return false
		}
	}
	return true
}
