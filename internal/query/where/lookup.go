package where

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"

	"github.com/firnlog/firn/internal/query/skip"
	terms "github.com/firnlog/firn/internal/query/term"
	"github.com/firnlog/firn/internal/schema"
)

// Condition returns what an index of a topic can check about the expression: each record that matches fulfils it. The
// result is nil if that is nothing, or if e is nil. storedKeys says whether Match gets keys as they are stored. Do not
// use e while the condition is looked up.
func (e *Evaluator) Condition(topic string, storedKeys bool) *skip.Condition {
	if e == nil || e.tree == nil {
		return nil
	}
	l := &lookup{
		Evaluator: e, topic: topic, storedKeys: storedKeys, turn: make(chan struct{}, 1),
		probes: map[[2]string]*schema.Probe{},
	}
	return l.condition(e.tree.Expr(), nil)
}

// lookup derives a skip.Condition from an expression, and answers the questions that arise when it is looked up.
type lookup struct {
	*Evaluator
	topic      string
	storedKeys bool

	turn   chan struct{}               // locks the Evaluator and probes: partitions are looked up concurrently
	probes map[[2]string]*schema.Probe // by term and writer; nil if the writer is not trusted
}

// location is a path from the record. A step into a list stands for any item. texts are the paths that spell it.
type location struct {
	steps []step
	texts []string
}

func (l location) item() location {
	if l.steps != nil {
		l.steps = append(slices.Clip(l.steps), step{inList: true})
	}
	return l
}

// condition returns a condition that holds if expr is true. variables are those of the enclosing macros.
func (l *lookup) condition(expr ast.Expr, variables map[string]location) *skip.Condition {
	if expr.Kind() != ast.CallKind {
		return nil
	}
	call := expr.AsCall()
	switch name, args := call.FunctionName(), call.Args(); {
	case name == operators.LogicalAnd, name == operators.LogicalOr:
		parts := make([]*skip.Condition, len(args))
		for i, arg := range args {
			parts[i] = l.condition(arg, variables)
		}
		if name == operators.LogicalAnd {
			return skip.AllOf(parts...)
		}
		return skip.AnyOf(parts...)
	case name == operators.Equals:
		if c := l.leaf(l.locate(args[0], variables), args[1]); c != nil {
			return c
		}
		return l.leaf(l.locate(args[1], variables), args[0])
	case name == operators.In && args[1].Kind() == ast.ListKind:
		return l.leaf(l.locate(args[0], variables), args[1].AsList().Elements()...)
	case name == operators.In:
		return l.leaf(l.locate(args[1], variables).item(), args[0])
	case name == operators.Exists && call.IsMemberFunction():
		inner := map[string]location{}
		maps.Copy(inner, variables)
		inner[args[0].AsIdent()] = l.locate(call.Target(), variables).item()
		return l.condition(args[1], inner)
	}
	return nil
}

// locate returns the location of a path, and one without steps for anything else.
func (l *lookup) locate(expr ast.Expr, variables map[string]location) location {
	steps, isPath := pathOf(expr)
	if !isPath {
		return location{}
	}
	text := (&compiler{source: l.tree.SourceInfo()}).textOf(expr)
	from, isVariable := variables[steps[0].name]
	switch steps[0].name = strings.TrimPrefix(steps[0].name, "."); {
	case isVariable && from.steps == nil:
		return location{}
	case isVariable:
		steps = slices.Concat(from.steps, steps[1:])
	case steps[0].name == "record":
		steps = steps[1:]
	default:
		steps = slices.Concat([]step{{name: "value"}}, steps)
	}
	return location{steps, append(slices.Clip(from.texts), text)}
}

// leaf returns the condition that a location has one of some constants.
func (l *lookup) leaf(at location, among ...ast.Expr) *skip.Condition {
	var constants []ref.Val
	for _, expr := range among {
		if expr.Kind() != ast.LiteralKind {
			return nil
		}
		if !isNull(expr.AsLiteral()) {
			constants = append(constants, expr.AsLiteral())
		}
	}
	switch steps := at.steps; {
	case len(constants) == 0 || len(steps) == 0:
	case steps[0].name == "value":
		return l.field(at, constants)
	case steps[0].name == "headers" && len(steps) == 2 && steps[1].name != "":
		return stored(skip.HeaderTerm+steps[1].name, constants)
	case steps[0].name == "key" && len(steps) == 1 && l.storedKeys:
		c := stored(skip.KeyTerm, constants)
		if c != nil && (!l.options.StoredKeys || len(l.key.children) > 0) {
			c.Unsure = 1
		}
		return c
	}
	return nil
}

// stored returns the condition for the key or a header, which are text. A time equals many texts.
func stored(term string, constants []ref.Val) *skip.Condition {
	c := &skip.Condition{Term: term}
	for _, constant := range constants {
		text, isText := constant.(types.String)
		if !isText || isTime(text) || isTimeOfDay(text) {
			return nil
		}
		c.Values = append(c.Values, []byte(text))
	}
	return c
}

func isTime(text types.String) bool {
	return startsLikeDate(text) && New(Options{}).asTime(text).Type() == types.TimestampType
}

// field returns the condition for a field. It makes a search read the blocks that have values of another type than the
// constants, so that it reports the same type errors as a scan.
func (l *lookup) field(at location, constants []ref.Val) *skip.Condition {
	const scalars = terms.Number | terms.Text | terms.Boolean
	unsure := terms.Object | terms.List
	var path []string
	for _, s := range at.steps[1:] {
		switch {
		case s.inList:
			unsure &^= terms.List
		case s.name == "" || strings.Contains(s.name, `"`): // no term can name it
			return nil
		default:
			path = append(path, s.name)
		}
	}
	if len(path) == 0 {
		return nil
	}
	c := &skip.Condition{Term: terms.Term{Path: path}.String()}
	var kinds terms.Traits
	for _, constant := range constants {
		values, traits := canonical(constant)
		if values == nil {
			return nil
		}
		c.Values, kinds = append(c.Values, values...), kinds|traits
	}
	c.Unsure = byte(unsure | kinds&^scalars | scalars&^kinds)
	c.Trusts = func(ctx context.Context, writer string) bool {
		p := l.probe(ctx, c.Term, path, writer)
		return p != nil && !slices.ContainsFunc(c.Values, func(value []byte) bool {
			return slices.Contains(p.Implied, string(value))
		})
	}
	c.Found = func(exists bool) { l.found(at, exists) }
	return c
}

// canonical returns the canonical values that can equal a constant, or nil if they cannot be listed. traits are its
// kind, and those of the values that can equal it although their canonical form differs.
func canonical(constant ref.Val) (values [][]byte, traits terms.Traits) {
	const exact = 1e15 // a larger double equals several integers
	forms := []any{constant.Value()}
	switch constant := constant.(type) {
	case types.Bool:
		traits = terms.Boolean
	case types.Int, types.Uint, types.Double:
		if number, _ := constant.(types.Double); math.Abs(float64(number)) >= exact {
			return nil, 0
		}
		traits = terms.Number | terms.Inexact
	case types.String:
		traits = terms.Text
		if strings.ContainsRune(string(constant), utf8.RuneError) { // it can stand for any bytes
			return nil, 0
		}
		if isTimeOfDay(constant) { // it has many spellings
			return nil, 0
		}
		if isTime(constant) {
			forms, traits = append(forms, New(Options{}).asTime(constant).Value()), traits|terms.OddTime
		}
	}
	for _, form := range forms {
		value, known := terms.AppendTyped([]byte{}, form)
		if !known {
			return nil, 0
		}
		values = append(values, value)
	}
	return slices.CompactFunc(values, slices.Equal), traits
}

// probe asks the registry with which the expression decodes whether it sees a field as a writer has written it. It
// returns nil if not, or if the registry fails: the scan then reports that.
func (l *lookup) probe(ctx context.Context, term string, path []string, writer string) *schema.Probe {
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return nil
	}
	p, known := l.probes[[2]string{term, writer}]
	if id, err := schema.WriterID(writer); !known && err == nil {
		p = &schema.Probe{Writer: writer, Path: path}
		frame := schema.Frame{ID: id, Typed: true, Origin: schema.Origin{Topic: cmp.Or(l.options.Topic, l.topic)}, Probe: p}
		if _, err := l.options.Decode(l.topic, frame); err != nil || !p.AsWritten {
			p = nil
		}
		l.probes[[2]string{term, writer}] = p
	}
	return p
}

// found counts the records that an index has ruled out as checked for the spelling of a field.
func (l *lookup) found(at location, exists bool) {
	l.turn <- struct{}{}
	defer func() { <-l.turn }()
	for _, use := range l.usages {
		if slices.Contains(at.texts, use.text) {
			use.seen, use.ruledOut = use.seen || exists, use.ruledOut || len(at.texts) == 1
		}
	}
}
