package where

import (
	"iter"
	"slices"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
)

// variable is the current item of a macro.
type variable struct {
	*Evaluator
	name     string
	item     ref.Val  // nil if it is unparsed
	unparsed document // with a node for each field that is named
}

func (v *variable) get() ref.Val {
	if v.item == nil {
		return v.valueAt(&v.unparsed.node)
	}
	return v.item
}

// levelOf returns the position of a variable among those of the enclosing macros, from 1. It returns 0 for a field.
func (c *compiler) levelOf(name string) int {
	for i, v := range slices.Backward(c.variables) {
		if v.name == name {
			return i + 1
		}
	}
	return 0
}

func isMacro(name string) bool {
	switch name {
	case operators.All, operators.Exists, operators.ExistsOne, "existsOne", operators.Filter, operators.Map:
		return true
	}
	return false
}

// loop is a compiled macro.
type loop struct {
	variable
	condition, result code
	steps             int64 // the price of an item: the nodes of condition and result
}

// macro compiles LIST.NAME(VARIABLE, …). exists and all are SQL's ANY and ALL. The others leave out an item whose
// condition is null, like WHERE.
func (c *compiler) macro(expr ast.Expr) code {
	name, args := expr.AsCall().FunctionName(), expr.AsCall().Args()
	if len(args) != 2 && (len(args) != 3 || name != operators.Map) || args[0].Kind() != ast.IdentKind {
		return c.reject(expr, "use LIST.%s(NAME, EXPRESSION), in which NAME stands for each item", name)
	}
	over, at := c.term(expr.AsCall().Target()), c.placeOf(expr)
	l, before := &loop{variable: variable{Evaluator: c.Evaluator, name: args[0].AsIdent()}}, c.nodes
	l.unparsed.root = &l.unparsed
	c.variables = append(c.variables, &l.variable)
	body := c.terms(args[1:])
	c.variables = c.variables[:len(c.variables)-1]
	l.condition, l.result, l.steps = body[0].eval, l.get, 1+c.nodes-before
	if name == operators.Map {
		l.result = body[len(body)-1].eval
		if len(body) == 1 {
			l.condition = constant(types.True).eval
		}
	}
	if len(c.variables) > 0 { // an inner loop runs many times, so its items are converted once
		over.origin = nil
	}
	unparsed := l.eachUnparsed(over.origin)
	return func() ref.Val {
		if over.origin.opening() == '[' {
			return l.run(name, unparsed)
		}
		value := over.eval()
		if all, isContainer := value.(container); isContainer {
			return l.run(name, l.each(all, l.steps))
		}
		if result := undefined(value, nil); result != nil {
			return result
		}
		return c.mistyped(at, value, nil)
	}
}

func (l *loop) run(name string, all iter.Seq[ref.Val]) ref.Val {
	if name == operators.All || name == operators.Exists {
		return l.quantify(all, name == operators.Exists)
	}
	items, fault := l.collect(all)
	switch {
	case fault != nil:
		return fault
	case name == operators.Filter, name == operators.Map:
		return newList(items)
	}
	return types.Bool(len(items) == 1)
}

func (l *loop) quantify(all iter.Seq[ref.Val], decisive types.Bool) ref.Val {
	var result ref.Val = !decisive
	for l.item = range all {
		if result = l.combine(decisive, result, l.condition()); result == decisive {
			break
		}
	}
	return result
}

func (l *loop) collect(all iter.Seq[ref.Val]) (items []ref.Val, fault ref.Val) {
	l.spend(buildSteps, valueBytes)
	for l.item = range all {
		item := l.truth(l.condition())
		keep := item == types.True && l.spend(0, itemBytes)
		if keep {
			item = l.result()
		}
		if types.IsError(item) {
			return nil, item
		}
		if keep {
			items = append(items, item)
		}
	}
	return items, nil
}
