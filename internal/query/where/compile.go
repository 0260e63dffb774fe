package where

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/overloads"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/parser"
)

// compiler turns a syntax tree into closures that are bound to one Evaluator.
type compiler struct {
	*Evaluator
	expression string
	source     *ast.SourceInfo
	variables  []*variable // of the enclosing macros, the outermost first
	reach      int         // the outermost thing that the current term reads: 0 for the record, n for the nth variable
	nodes      int64       // compiled so far, without the parts of constants
	tested     []ast.Expr  // the arguments of has()
	err        error
}

// code computes a value for the current record. Null stands for unknown, as in SQL. A *types.Err is a fault.
type code func() ref.Val

// term is a compiled part of an expression.
type term struct {
	eval     code
	constant ref.Val   // nil if the value depends on the record or on a variable
	origin   *origin   // nil unless it is a place in the JSON of the key or value
	variable *variable // nil unless it is one
}

// place returns the text of a part of the expression, for an error.
type place func() string

func (e *Evaluator) compile(text string) (code, error) {
	tree, err := parse(text)
	if err != nil {
		return nil, err
	}
	c := &compiler{Evaluator: e, expression: text, source: tree.SourceInfo()}
	root := c.term(tree.Expr())
	if root.constant != nil && root.constant.Type() != types.BoolType {
		c.reject(tree.Expr(), "the expression is %s, not a condition; check the quotes around it", describe(root.constant))
	}
	if c.fatal != nil && !errors.Is(c.fatal, ErrLimit) { // it is no mistake in the expression
		return nil, c.fatal
	}
	if c.err != nil {
		return nil, c.err
	}
	e.constantBytes, e.tree = e.bytes, tree
	return root.eval, nil
}

// reject notes the first mistake. The code that it returns never runs.
func (c *compiler) reject(at ast.Expr, format string, args ...any) code {
	if c.err == nil {
		c.err = errorAt(c.expression, c.source.GetStartLocation(at.ID()), fmt.Sprintf(format, args...))
	}
	return nil
}

func (c *compiler) textOf(expr ast.Expr) string {
	text, err := parser.Unparse(expr, c.source, parser.WrapOnOperators())
	if err != nil {
		return c.expression
	}
	return text
}

func (c *compiler) placeOf(expr ast.Expr) place {
	const longest = 200 // a list of constants would bury the message
	return sync.OnceValue(func() string {
		text := c.textOf(expr)
		if len(text) > longest {
			return strings.ToValidUTF8(text[:longest], "") + "…"
		}
		return text
	})
}

// term compiles an expression. If it reads nothing from outside itself, it is computed now, so that no record pays for
// it and an error in it shows before any record is read.
func (c *compiler) term(expr ast.Expr) term {
	reach, nodes := c.reach, c.nodes
	c.reach = math.MaxInt
	compiled := c.unfolded(expr)
	varies := c.reach <= len(c.variables)
	c.reach, c.nodes = min(reach, c.reach), c.nodes+1
	if varies || c.err != nil {
		return compiled
	}
	value := compiled.eval()
	if err, _ := value.(error); cmp.Or(c.fatal, err) != nil {
		return term{eval: c.reject(expr, "%v", cmp.Or(c.fatal, err))}
	}
	c.nodes = nodes + 1
	c.noteTime(value)
	return constant(value)
}

func constant(value ref.Val) term {
	return term{eval: func() ref.Val { return value }, constant: value}
}

func (c *compiler) terms(all []ast.Expr) []term {
	terms := make([]term, len(all))
	for i, expr := range all {
		terms[i] = c.term(expr)
	}
	return terms
}

func (c *compiler) unfolded(expr ast.Expr) term {
	if steps, isPath := pathOf(expr); isPath && c.levelOf(steps[0].name) == 0 {
		return c.path(expr, steps)
	}
	if expr.Kind() != ast.IdentKind {
		return term{eval: c.code(expr)}
	}
	level := c.levelOf(expr.AsIdent())
	c.reach = level
	return term{eval: c.variables[level-1].get, variable: c.variables[level-1]}
}

func (c *compiler) code(expr ast.Expr) code {
	switch expr.Kind() {
	case ast.LiteralKind:
		return expr.AsLiteral
	case ast.SelectKind:
		return c.item(expr, c.term(expr.AsSelect().Operand()), constant(types.String(expr.AsSelect().FieldName())))
	case ast.CallKind:
		return c.call(expr)
	case ast.ListKind:
		return c.list(c.terms(expr.AsList().Elements()))
	case ast.MapKind:
		return c.object(expr)
	default:
		return c.reject(expr, "messages cannot be constructed: compare their fields")
	}
}

// pathOf returns the steps of an expression such as a.b[0]["c"].
func pathOf(expr ast.Expr) (steps []step, isPath bool) {
	switch expr.Kind() {
	case ast.IdentKind:
		return []step{{name: expr.AsIdent()}}, true
	case ast.SelectKind:
		steps, isPath = pathOf(expr.AsSelect().Operand())
		return append(steps, step{name: expr.AsSelect().FieldName()}), isPath
	case ast.CallKind:
		if expr.AsCall().FunctionName() != operators.Index {
			return nil, false
		}
		steps, isPath = pathOf(expr.AsCall().Args()[0])
		switch key := expr.AsCall().Args()[1].AsLiteral().(type) {
		case types.String:
			return append(steps, step{name: string(key)}), isPath
		case types.Int:
			return append(steps, step{inList: true, index: int64(key)}), isPath
		}
	default:
	}
	return nil, false
}

func (c *compiler) path(expr ast.Expr, steps []step) term {
	word := strings.TrimPrefix(steps[0].name, ".")
	if len(steps) == 1 && slices.Contains([]string{"True", "TRUE", "False", "FALSE", "NULL"}, word) {
		return term{eval: c.reject(expr, "write %s in lower case", strings.ToLower(word))}
	}
	c.reach, c.nodes, steps[0].name = 0, c.nodes+int64(len(steps)/4), word
	text := c.textOf(expr)
	read, err := c.reader(text, steps)
	if err != nil {
		return term{eval: c.reject(expr, "%v", err)}
	}
	if slices.Contains(c.tested, expr) {
		read = read.ifSet(c.Evaluator)
	}
	eval, watched := c.watch(text, read)
	if read.node == nil {
		return term{eval: eval}
	}
	return term{eval: eval, origin: &origin{c.Evaluator, read.node, watched}}
}

// item compiles a field or an item of something other than the record, or one with a computed name.
func (c *compiler) item(expr ast.Expr, from, key term) code {
	use, at, tested := &usage{}, c.placeOf(expr), slices.Contains(c.tested, expr)
	if key.constant != nil && from.constant == nil {
		use.text = at()
		c.usages = append(c.usages, use)
	}
	return c.fieldOfItem(from, key, use, tested, func() ref.Val {
		from, key := from.eval(), key.eval()
		if result := undefined(from, key); result != nil {
			return result
		}
		if field, _ := markedIn(from, key); tested && field.unset {
			use.seen = true
			return types.NullValue
		}
		return c.index(at, use, from, key)
	})
}

// undefined returns the result of an operation of which an operand is a fault or null, and otherwise nil.
func undefined(a, b ref.Val) ref.Val {
	switch {
	case types.IsError(a):
		return a
	case types.IsError(b):
		return b
	case isNull(a) || isNull(b):
		return types.NullValue
	}
	return nil
}

func isNull(value ref.Val) bool {
	_, null := value.(types.Null)
	return null
}

func (c *compiler) list(terms []term) code {
	return func() ref.Val {
		if !c.spend(buildSteps, valueBytes+int64(len(terms))*itemBytes) {
			return types.NullValue
		}
		items := make([]ref.Val, len(terms))
		for i, item := range terms {
			if items[i] = item.eval(); types.IsError(items[i]) {
				return items[i]
			}
		}
		return newList(items)
	}
}

func (c *compiler) object(expr ast.Expr) code {
	var entries [][2]term
	for _, entry := range expr.AsMap().Entries() {
		entries = append(entries, [2]term{c.term(entry.AsMapEntry().Key()), c.term(entry.AsMapEntry().Value())})
	}
	at := c.placeOf(expr)
	return func() ref.Val {
		fields := map[ref.Val]ref.Val{}
		c.spend(buildSteps, objectBytes)
		for _, entry := range entries {
			name, value := entry[0].eval(), entry[1].eval()
			switch {
			case types.IsError(name), types.IsError(value), isNull(name):
				return undefined(name, value)
			case !isName(name):
				return c.mistyped(at, name, nil)
			case !c.spend(1+length(name)/bytesPerStep, valueBytes):
				return types.NullValue
			}
			fields[name] = value
		}
		return types.NewRefValMap(types.DefaultTypeAdapter, fields)
	}
}

func (c *compiler) call(expr ast.Expr) code {
	name, args := expr.AsCall().FunctionName(), expr.AsCall().Args()
	if expr.AsCall().IsMemberFunction() {
		if isMacro(name) {
			return c.macro(expr)
		}
		args = slices.Concat([]ast.Expr{expr.AsCall().Target()}, args)
	}
	switch name {
	case operators.LogicalAnd, operators.LogicalOr:
		return c.logical(name == operators.LogicalOr, c.terms(args))
	case operators.Conditional:
		return c.conditional(c.term(args[0]), c.term(args[1]), c.term(args[2]))
	case operators.Index:
		return c.item(expr, c.term(args[0]), c.term(args[1]))
	case operators.In:
		value, among := c.term(args[0]), c.term(args[1])
		return c.hasName(value, among, c.membership(c.placeOf(expr), value, among))
	case operators.Has:
		if len(args) != 1 {
			return c.reject(expr, "use has(FIELD)")
		}
		c.tested = append(c.tested, args[0])
		return nullTest(c.term(args[0]), false)
	case operators.Equals, operators.NotEquals:
		for i, arg := range args {
			if isNull(arg.AsLiteral()) {
				return nullTest(c.term(args[1-i]), name == operators.Equals)
			}
			nameType(arg, args[1-i])
		}
	}
	operands := c.terms(args)
	function, err := c.function(name, operands)
	if err != nil {
		return c.reject(expr, "%v", err)
	}
	at, first, second := c.placeOf(expr), operands[0].eval, constant(nil).eval
	if len(operands) > 1 {
		second = operands[1].eval
	}
	eval := func() ref.Val { return c.apply(at, function, first(), second()) }
	if name == overloads.TypeConvertType {
		return typeOf(operands[0], eval)
	}
	return eval
}

// logical compiles || if decisive is true, and && if it is false.
func (c *compiler) logical(decisive types.Bool, operands []term) code {
	return func() ref.Val {
		var result ref.Val = !decisive
		for _, operand := range operands {
			if result = c.combine(decisive, result, operand.eval()); result == decisive {
				break
			}
		}
		return result
	}
}

// combine adds an operand to the undecided result of && or ||. The decisive value wins over a fault, a fault over null,
// and null over the other boolean.
func (e *Evaluator) combine(decisive types.Bool, result, operand ref.Val) ref.Val {
	if operand = e.truth(operand); operand != decisive && (operand == !decisive || types.IsError(result)) {
		return result
	}
	return operand
}

var errNoCondition = errors.New("an operand of &&, || or ?:, or the condition of a macro, is not true or false")

// truth returns a boolean, null or a fault.
func (e *Evaluator) truth(value ref.Val) ref.Val {
	switch value.(type) {
	case types.Bool, types.Null, *types.Err:
		return value
	}
	return e.fail(errNoCondition)
}

// conditional takes the second branch if the condition is null, like SQL's CASE.
func (c *compiler) conditional(condition, then, otherwise term) code {
	return func() ref.Val {
		switch holds := c.truth(condition.eval()); {
		case types.IsError(holds):
			return holds
		case holds == types.True:
			return then.eval()
		}
		return otherwise.eval()
	}
}

// nullTest is true if its operand is missing or null, or the opposite.
func nullTest(operand term, ifNull bool) code {
	return func() ref.Val {
		value := operand.eval()
		if types.IsError(value) {
			return value
		}
		return types.Bool(isNull(value) == ifNull)
	}
}

// nameType makes an identifier the name of a type if it is compared with type(…). Elsewhere it is a field.
func nameType(expr, other ast.Expr) {
	if other.Kind() != ast.CallKind || other.AsCall().FunctionName() != overloads.TypeConvertType {
		return
	}
	for _, kind := range []*types.Type{
		types.BoolType, types.BytesType, types.DoubleType, types.IntType, types.ListType, types.MapType, types.StringType,
		types.UintType,
	} {
		if expr.AsIdent() == kind.TypeName() {
			expr.SetKindCase(ast.NewExprFactory().NewLiteral(expr.ID(), kind))
		}
	}
}
