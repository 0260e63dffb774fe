package where

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/containers"
	"cel.dev/cel-go/common/functions"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/overloads"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/interpreter"
	"cel.dev/cel-go/parser"
)

// compiler rewrites a syntax tree so that each field and each call is a function of its own, bound to one Evaluator.
// Those functions read only the named fields, check types and count the cost. CEL's interpreter runs the rest.
type compiler struct {
	*Evaluator
	text       string
	source     *ast.SourceInfo
	factory    ast.ExprFactory
	dispatcher interpreter.Dispatcher
	variables  []string // of the enclosing macros
	nodes      int64    // visited so far
	bound      int      // functions added to the dispatcher
	err        error
}

func (e *Evaluator) compile(text string) (interpreter.InterpretableV2, error) {
	tree, err := parse(text)
	if err != nil {
		return nil, err
	}
	c := &compiler{
		Evaluator: e, text: text, source: tree.SourceInfo(), factory: ast.NewExprFactory(),
		dispatcher: interpreter.NewDispatcher(),
	}
	root := tree.Expr()
	if c.rewrite(root); root.Kind() == ast.LiteralKind && root.AsLiteral().Type() != types.BoolType {
		c.reject(root, "the expression is %s, not a condition; check the quotes around it", describe(root.AsLiteral()))
	}
	if c.err != nil {
		return nil, c.err
	}
	add, err := standardFunction(operators.Add, 2)
	if err == nil {
		err = c.dispatcher.Add(&functions.Overload{Operator: operators.Add, Binary: functions.BinaryOp(add)})
	}
	registry, registryErr := types.NewRegistry()
	if err = cmp.Or(err, registryErr); err != nil {
		return nil, err
	}
	attributes := interpreter.NewAttributeFactory(containers.DefaultContainer, registry, registry)
	return interpreter.NewInterpreter(c.dispatcher, containers.DefaultContainer, registry, registry, attributes).
		NewInterpretable(tree)
}

func (c *compiler) reject(at ast.Expr, format string, args ...any) {
	if c.err == nil {
		c.err = errorAt(c.text, c.source.GetStartLocation(at.ID()), fmt.Sprintf(format, args...))
	}
}

// textOf returns the source of an expression that has not been rewritten yet.
func (c *compiler) textOf(expr ast.Expr) string {
	text, err := parser.Unparse(expr, c.source, parser.WrapOnOperators())
	if err != nil {
		return c.text // the inner parts of a macro have no source
	}
	return text
}

// bind replaces expr with a call of a function.
func (c *compiler) bind(expr ast.Expr, function functions.Overload, args ...ast.Expr) {
	c.bound++
	function.Operator = "@" + strconv.Itoa(c.bound)
	c.err = cmp.Or(c.err, c.dispatcher.Add(&function))
	expr.SetKindCase(c.factory.NewCall(expr.ID(), function.Operator, args...))
}

func (c *compiler) rewrite(expr ast.Expr) {
	c.nodes++
	if steps, isPath := c.pathOf(expr); isPath {
		c.rewritePath(expr, steps)
		return
	}
	switch expr.Kind() {
	case ast.CallKind:
		c.rewriteCall(expr)
	case ast.SelectKind:
		name := c.factory.NewLiteral(expr.ID(), types.String(expr.AsSelect().FieldName()))
		c.rewriteIndex(expr, expr.AsSelect().Operand(), name)
	case ast.ComprehensionKind:
		c.rewriteLoop(expr)
	case ast.ListKind:
		items := expr.AsList().Elements()
		// An empty list stays, because the interpreter recognizes it as the start of map() and filter().
		if values, constant := c.rewriteAll(items); constant && len(items) > 0 {
			expr.SetKindCase(c.factory.NewLiteral(expr.ID(), types.NewRefValList(types.DefaultTypeAdapter, values)))
		}
	case ast.MapKind:
		for _, entry := range expr.AsMap().Entries() {
			c.rewriteName(entry.AsMapEntry().Key())
			c.rewrite(entry.AsMapEntry().Value())
		}
	case ast.StructKind:
		c.reject(expr, "messages cannot be constructed: compare their fields")
	default:
	}
}

// rewriteName makes a name in an object literal pay for its hash.
func (c *compiler) rewriteName(expr ast.Expr) {
	c.rewrite(expr)
	c.bind(expr, functions.Overload{Unary: func(name ref.Val) ref.Val {
		if !c.spend(length(name)/bytesPerStep, 0) {
			return c.missing
		}
		return name
	}}, c.factory.CopyExpr(expr))
}

// rewriteAll rewrites expressions, and returns their values if they are all constant.
func (c *compiler) rewriteAll(all []ast.Expr) (values []ref.Val, constant bool) {
	for _, expr := range all {
		if c.rewrite(expr); expr.Kind() == ast.LiteralKind {
			values = append(values, expr.AsLiteral())
		}
	}
	return values, len(values) == len(all)
}

// pathOf returns the steps of an expression such as a.b[0]["c"], unless it starts at a macro's variable.
func (c *compiler) pathOf(expr ast.Expr) (steps []step, isPath bool) {
	switch expr.Kind() {
	case ast.IdentKind:
		name := strings.TrimPrefix(expr.AsIdent(), ".")
		return []step{{name: name}}, !slices.Contains(c.variables, name)
	case ast.SelectKind:
		steps, isPath = c.pathOf(expr.AsSelect().Operand())
		return append(steps, step{name: expr.AsSelect().FieldName()}), isPath
	case ast.CallKind:
		if expr.AsCall().FunctionName() != operators.Index {
			return nil, false
		}
		steps, isPath = c.pathOf(expr.AsCall().Args()[0])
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

func (c *compiler) rewritePath(expr ast.Expr, steps []step) {
	word := steps[0].name
	if len(steps) == 1 && slices.Contains([]string{"True", "TRUE", "False", "FALSE", "NULL"}, word) {
		c.reject(expr, "write %s in lower case", strings.ToLower(word))
	}
	read, err := c.reader(c.textOf(expr), steps)
	if err != nil {
		c.reject(expr, "%v", err)
	}
	c.bind(expr, functions.Overload{Function: func(...ref.Val) ref.Val { return read.value() }})
}

// rewriteIndex handles a field of something other than the record, such as a macro's variable, or with a computed name.
func (c *compiler) rewriteIndex(expr, operand, key ast.Expr) {
	use := &usage{text: c.textOf(expr)}
	if c.rewriteAll([]ast.Expr{operand, key}); key.Kind() == ast.LiteralKind {
		c.usages = append(c.usages, use)
	}
	c.bind(expr, functions.Overload{Binary: func(from, key ref.Val) ref.Val { return c.index(use, from, key) }},
		operand, key)
}

// rewriteLoop makes each iteration of a macro pay for the nodes of its body.
func (c *compiler) rewriteLoop(expr ast.Expr) {
	loop, text := expr.AsComprehension(), c.textOf(expr)
	items := c.factory.NewUnspecifiedExpr(loop.IterRange().ID())
	c.rewrite(loop.IterRange())
	c.bind(items, functions.Overload{Unary: func(items ref.Val) ref.Val {
		if kind := items.Type(); kind == types.ListType || kind == types.MapType {
			return items
		}
		return c.mistyped(text, items)
	}}, loop.IterRange())

	outer, before := c.variables, c.nodes
	c.variables = append(slices.Clip(outer), loop.IterVar(), loop.AccuVar())
	c.rewrite(loop.LoopStep())
	c.variables = outer
	steps, bytes := c.nodes-before, int64(0)
	if loop.AccuInit().Kind() == ast.ListKind { // the result keeps what the body has built
		bytes = steps * valueBytes
	}
	// The condition is true, or @not_strictly_false(X).
	condition, goOn := c.factory.NewUnspecifiedExpr(loop.LoopCondition().ID()), loop.LoopCondition()
	if goOn.Kind() == ast.CallKind {
		goOn = goOn.AsCall().Args()[0]
		c.variables = []string{loop.AccuVar()}
		c.rewrite(goOn)
		c.variables = outer
	}
	c.bind(condition, functions.Overload{NonStrict: true, Unary: func(goOn ref.Val) ref.Val {
		return types.Bool(c.spend(steps, bytes) && goOn != types.False)
	}}, goOn)
	c.variables = []string{loop.AccuVar()}
	c.rewrite(loop.Result())
	c.variables = outer
	expr.SetKindCase(c.factory.NewComprehension(expr.ID(), items, loop.IterVar(), loop.AccuVar(), loop.AccuInit(),
		condition, loop.LoopStep(), loop.Result()))
}

func (c *compiler) rewriteCall(expr ast.Expr) {
	call := expr.AsCall()
	name, args, text := call.FunctionName(), call.Args(), c.textOf(expr)
	if call.IsMemberFunction() {
		args = slices.Concat([]ast.Expr{call.Target()}, args)
	}
	switch name {
	case operators.LogicalAnd, operators.LogicalOr, operators.Conditional:
		c.rewriteAll(args)
		return
	case operators.Add:
		// The interpreter appends in place only if the step of map() and filter() keeps this form. The loop pays for it.
		if strings.HasPrefix(args[0].AsIdent(), "@") && args[1].Kind() == ast.ListKind {
			c.rewriteAll(args[1].AsList().Elements())
			c.nodes += 2
			return
		}
	case operators.Index:
		c.rewriteIndex(expr, args[0], args[1])
		return
	case operators.Has:
		if len(args) != 1 {
			c.reject(expr, "use has(FIELD)")
			return
		}
		c.rewriteNullTest(expr, args[0], false)
		return
	case operators.Equals, operators.NotEquals:
		for i, arg := range args {
			if arg.Kind() == ast.LiteralKind && arg.AsLiteral() == types.NullValue {
				c.rewriteNullTest(expr, args[1-i], name == operators.Equals)
				return
			}
			c.nameType(arg, args[1-i])
		}
	}
	values, constant := c.rewriteAll(args)
	function, err := c.function(name, args)
	if err != nil {
		c.reject(expr, "%v", err)
		return
	}
	if constant && c.err == nil {
		c.fold(expr, c.call(text, function, values[0], slices.Concat(values[1:], []ref.Val{nil})[0]))
		return
	}
	c.bind(expr, functions.Overload{
		Unary:  func(a ref.Val) ref.Val { return c.call(text, function, a, nil) },
		Binary: func(a, b ref.Val) ref.Val { return c.call(text, function, a, b) },
	}, args...)
}

// fold replaces expr with its constant value, so that an error in it shows before any record is read.
func (c *compiler) fold(expr ast.Expr, value ref.Val) {
	if err := cmp.Or(c.fatal, c.fault); err != nil {
		c.reject(expr, "%v", err)
	}
	expr.SetKindCase(c.factory.NewLiteral(expr.ID(), value))
}

// rewriteNullTest makes expr true if its operand is missing or null, or the opposite.
func (c *compiler) rewriteNullTest(expr, operand ast.Expr, ifNull bool) {
	c.rewrite(operand)
	c.bind(expr, functions.Overload{NonStrict: true, Unary: func(value ref.Val) ref.Val {
		if err, failed := value.(*types.Err); failed && !errors.Is(err, errMissing) {
			return value
		}
		return types.Bool((types.IsError(value) || value == types.NullValue) == ifNull)
	}}, operand)
}

// nameType makes an identifier the name of a type if it is compared with type(…). Elsewhere it is a field.
func (c *compiler) nameType(expr, other ast.Expr) {
	if other.Kind() != ast.CallKind || other.AsCall().FunctionName() != overloads.TypeConvertType {
		return
	}
	for _, kind := range []*types.Type{
		types.BoolType, types.BytesType, types.DoubleType, types.IntType, types.ListType, types.MapType, types.StringType,
		types.UintType,
	} {
		if expr.AsIdent() == kind.TypeName() {
			expr.SetKindCase(c.factory.NewLiteral(expr.ID(), kind))
		}
	}
}
