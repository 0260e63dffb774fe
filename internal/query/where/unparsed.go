package where

import (
	"iter"

	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"

	"github.com/firnlog/firn/internal/jsonscan"
)

// Converting a list or an object takes many times as long as scanning it. The operations here need only a part of one,
// and read that from its JSON. Each gives the result of the general operation.

// origin is the place in the record from which a term is read.
type origin struct {
	*Evaluator
	node    *node
	watched *watched // may be nil
}

// opening returns the bracket with which the place's JSON starts in the current record, or 0 for any other value.
func (o *origin) opening() byte {
	if o == nil {
		return 0
	}
	first := jsonscan.ByteAt(o.find(o.node), 0)
	if first != '{' && first != '[' || o.node == &o.key.node && !o.key.framed { // such a key is text
		return 0
	}
	if o.watched != nil {
		o.watched.read, o.watched.present = o.number, true
	}
	return first
}

// typeOf is type(OPERAND).
func typeOf(operand term, general code) code {
	return func() ref.Val {
		switch operand.origin.opening() {
		case '{':
			return types.MapType
		case '[':
			return types.ListType
		}
		return general()
	}
}

// hasName is "NAME" in OBJECT.
func (c *compiler) hasName(name, object term, general code) code {
	text, isText := name.constant.(types.String)
	if !isText || startsLikeDate(text) || object.origin == nil {
		return general
	}
	member := object.origin.node.child(step{name: string(text)})
	return func() ref.Val {
		if object.origin.opening() != '{' {
			return general()
		}
		if c.find(member) != nil {
			return types.Bool(!member.unset)
		}
		return orFalse(c.valueAt(member))
	}
}

// eachUnparsed is like Evaluator.each for the list at an origin. It yields nil, and makes the item l.unparsed.
func (l *loop) eachUnparsed(list *origin) iter.Seq[ref.Val] {
	return func(yield func(ref.Val) bool) {
		d := &l.unparsed
		d.loaded, d.framed, d.marked, d.unresolved = l.number, true, list.node.root.marked, list.node.root.unresolved
		more := l.spend(int64(len(list.node.raw))/bytesPerStep, 0)
		eachItem(list.node.raw, func(item []byte) {
			d.raw, d.parsed, d.scanned = item, nil, 0
			more = more && l.spend(l.steps, 0) && yield(nil)
		})
	}
}

// fieldOfItem is VARIABLE.NAME.
func (c *compiler) fieldOfItem(from, key term, use *usage, tested bool, general code) code {
	name, isText := key.constant.(types.String)
	v := from.variable
	if !isText || v == nil {
		return general
	}
	member := v.unparsed.child(step{name: string(name)})
	return func() ref.Val {
		if v.item != nil || v.unparsed.raw[0] != '{' {
			return general()
		}
		found := c.find(member) != nil
		use.tried, use.seen = true, use.seen || found
		if found && tested && member.unset {
			return types.NullValue
		}
		return c.valueAt(member)
	}
}
