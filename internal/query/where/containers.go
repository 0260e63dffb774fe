package where

import (
	"encoding/binary"
	"fmt"
	"iter"
	"math"
	"slices"

	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"
)

// container is a list or an object.
type container interface {
	ref.Val
	traits.Indexer
	traits.Iterable
	traits.Sizer
}

func isContainer(value ref.Val) bool {
	_, is := value.(container)
	return is
}

func newList(items []ref.Val) ref.Val { return types.NewRefValList(types.DefaultTypeAdapter, items) }

func sizeOf(all container) int64 {
	size, _ := all.Size().(types.Int)
	return int64(size)
}

// each visits the items of a list or the names of an object, and pays steps for each. It ends early at a limit.
func (e *Evaluator) each(all container, steps int64) iter.Seq[ref.Val] {
	return func(yield func(ref.Val) bool) {
		if all.Type() == types.MapType && !e.spend(buildSteps+sizeOf(all), 0) { // an iterator may copy the names
			return
		}
		for items := all.Iterator(); items.HasNext() == types.True && e.spend(steps, 0); {
			if !yield(items.Next()) {
				return
			}
		}
	}
}

// join returns the items of two lists.
func (e *Evaluator) join(a, b container) ref.Val {
	size := sizeOf(a) + sizeOf(b)
	if !e.spend(buildSteps, valueBytes+size*itemBytes) {
		return types.NullValue
	}
	return newList(slices.AppendSeq(slices.AppendSeq(make([]ref.Val, 0, size), e.each(a, 1)), e.each(b, 1)))
}

// equal is CEL's ==, except that it returns nil for operands, or items of them, of different types.
func (e *Evaluator) equal(a, b ref.Val) ref.Val {
	first, isText := a.(types.String)
	if second, areTexts := b.(types.String); isText && areTexts && !startsLikeDate(b) && !isTimeOfDay(b) {
		return types.Bool(e.spend(int64(len(first))/bytesPerStep, 0) && first == second)
	}
	if a, b = e.forComparison(a, b); a.Type() != b.Type() && (!isNumber(a) || !isNumber(b)) {
		return nil
	}
	if !e.spend(1+length(a)/bytesPerStep, 0) {
		return types.False
	}
	if all, isContainer := a.(container); isContainer {
		other, _ := b.(container)
		return e.equalItems(all, other)
	}
	return types.Bool(types.Equal(a, b) == types.True)
}

// equalItems is equal for two lists or two objects. Inside them, null equals null, as in the arrays of SQL. It does not
// stop at a difference, so that a type error does not depend on the other items.
func (e *Evaluator) equalItems(a, b container) ref.Val {
	if sizeOf(a) != sizeOf(b) {
		return types.False
	}
	var index types.Int
	same := true
	for key := range e.each(a, buildSteps) {
		if a.Type() == types.ListType {
			key = index
		}
		index++
		switch first, second := e.lookUp(a, key), e.lookUp(b, key); {
		case first == nil || second == nil:
			same = false
		case isNull(first) || isNull(second):
			same = same && isNull(first) && isNull(second)
		default:
			result := e.equal(first, second)
			if result == nil {
				return nil
			}
			same = same && result == types.True
		}
	}
	return types.Bool(same)
}

// isName reports whether a value can name a field of an object.
func isName(value ref.Val) bool {
	return isNumber(value) || value.Type() == types.StringType || value.Type() == types.BoolType
}

// lookUp returns an item of a list or a field of an object, or nil.
func (e *Evaluator) lookUp(all container, key ref.Val) (found ref.Val) {
	if !e.spend(1+length(key)/bytesPerStep, 0) {
		return nil
	}
	if object, isObject := all.(traits.Mapper); isObject {
		found, _ = object.Find(key)
	} else {
		found = all.Get(key)
	}
	if types.IsError(found) {
		e.spend(faultSteps, 0)
		return nil
	}
	return found
}

// index is FROM[KEY] and FROM.KEY.
func (e *Evaluator) index(at place, use *usage, from, key ref.Val) ref.Val {
	all, isContainer := from.(container)
	use.tried = true
	if !isContainer || from.Type() == types.ListType && !isNumber(key) {
		return e.mistyped(at, from, nil)
	}
	if !isName(key) {
		return e.mistyped(at, from, key)
	}
	found := e.lookUp(all, key)
	if found == nil {
		return e.absent(from)
	}
	use.seen = true
	return found
}

// membership compiles VALUE in AMONG.
func (c *compiler) membership(at place, value, among term) code {
	search := c.in
	if all, isContainer := among.constant.(container); isContainer && value.constant == nil {
		search = c.hashed(all)
	}
	return func() ref.Val {
		value, among := value.eval(), among.eval()
		if all, isContainer := among.(container); isContainer && !types.IsError(value) {
			if found := search(value, all); found != nil {
				return found
			}
		} else if result := undefined(value, among); result != nil {
			return result
		}
		return c.mistyped(at, value, among)
	}
}

// in is SQL's IN over the items of a list or the names of an object: without a match, a null on either side makes it
// null. It returns nil if there are items other than null, and the value can be compared with none of them.
func (e *Evaluator) in(value ref.Val, all container) ref.Val {
	if isNull(value) && sizeOf(all) > 0 {
		return value
	}
	if field, found := markedIn(all, value); found { // as in has(), a Protobuf field must be set
		return types.Bool(!field.unset)
	}
	result := orFalse(e.absent(all))
	var fits, misfits bool
	for item := range e.each(all, 1) {
		if isNull(item) {
			result = item
			continue
		}
		switch e.equal(value, item) {
		case types.True:
			return types.True
		case types.False:
			fits = true
		default:
			misfits = true
		}
	}
	if misfits && !fits {
		return nil
	}
	return result
}

// orFalse is the result of looking for the name of an absent field, given that field's value: null or a fault.
func orFalse(absent ref.Val) ref.Val {
	if isNull(absent) {
		return types.False
	}
	return absent
}

// hashed returns a replacement of Evaluator.in for a constant, whose time does not depend on the number of items.
func (e *Evaluator) hashed(all container) func(ref.Val, container) ref.Val {
	keys := map[any]bool{}
	for item := range e.each(all, buildSteps) {
		key := e.keyOf(e.asTime(item), true)
		if key == nil || item.Type() == types.DurationType || !e.spend(0, valueBytes) { // a duration has many spellings
			return e.in
		}
		keys[key] = true
		if item.Type() == types.StringType { // bytes equal its spelling, even if it is a time
			keys[item] = true
		}
		if duration, isDuration := e.asTypeOf(item, types.Duration{}).(types.Duration); isDuration {
			keys[duration] = true
		}
	}
	const maxShapes = 256 // records choose the shapes, and a scan is paid for
	misses := map[shape]ref.Val{}
	return func(value ref.Val, all container) ref.Val {
		compared := e.asTime(value)
		key := e.keyOf(compared, true)
		if data, isBytes := value.(types.Bytes); isBytes {
			all := e.spellings(data)
			key = all[max(slices.IndexFunc(all[:], func(text ref.Val) bool { return keys[text] }), 0)]
		}
		switch {
		case key == nil, isNull(value):
			return e.in(value, all)
		case keys[key]:
			return types.True
		}
		form := e.shapeOf(value, compared)
		result, known := misses[form]
		if !known {
			result = e.in(value, all)
			if e.fatal == nil && len(misses) < maxShapes {
				misses[form] = result
			}
		}
		return result
	}
}

// shape is all that decides the result of `in` for a value that is not among the items: its kind, and those of its own
// items. A kind takes four bits.
type shape struct{ kind, items uint64 }

// shapeOf takes a value that has a key, and the result of asTime for it.
func (e *Evaluator) shapeOf(value, compared ref.Val) shape {
	form := shape{kind: kindOf(value, compared)}
	if list, isList := value.(container); isList {
		for i := range types.Int(sizeOf(list)) {
			item := list.Get(i)
			form.items = form.items<<4 | kindOf(item, e.asTime(item))
		}
	}
	return form
}

func kindOf(value, compared ref.Val) uint64 {
	const number, text, timeInText, moment, duration, boolean, null, data, list = 1, 2, 3, 4, 5, 6, 7, 8, 9
	switch value.(type) {
	case types.Int, types.Uint, types.Double:
		return number
	case types.String:
		if compared.Type() == types.TimestampType {
			return timeInText
		}
		return text
	case types.Timestamp:
		return moment
	case types.Duration:
		return duration
	case types.Bool:
		return boolean
	case types.Null:
		return null
	case types.Bytes:
		return data
	}
	return list
}

// keyOf returns a key that two values share exactly if they are the same, or nil if the value has none. Of containers,
// only a short outermost list has one, as in [from, to] in [["JFK", "LAX"]].
func (e *Evaluator) keyOf(value ref.Val, outermost bool) any {
	const exactDoubles, longestList = 1 << 53, 16
	e.spend(1+length(value)/bytesPerStep, 0)
	switch v := value.(type) {
	case types.String:
		if at, valid := timeOfDay(value); valid {
			return at
		}
		return value
	case types.Int, types.Bool, types.Null, types.Duration:
		return value
	case types.Timestamp:
		return [2]int64{v.Unix(), int64(v.Nanosecond())}
	case types.Uint:
		if v <= math.MaxInt64 {
			return types.Int(v)
		}
		return value
	case types.Double:
		if math.Abs(float64(v)) >= exactDoubles { // it equals several integers
			return nil
		}
		if whole := types.Int(v); types.Double(whole) == v {
			return whole
		}
		return value
	case container:
		if !outermost || v.Type() != types.ListType || sizeOf(v) > longestList {
			return nil
		}
		return e.keyOfList(v)
	}
	return nil
}

// listKey is the keys of a list's items in a row.
type listKey string

func (e *Evaluator) keyOfList(list container) any {
	row := make([]byte, 0, valueBytes)
	for i := range types.Int(sizeOf(list)) {
		switch key := e.keyOf(e.asTime(list.Get(i)), false).(type) {
		case nil, types.Duration: // a duration has many spellings
			return nil
		case types.String:
			if !e.spend(buildSteps, 0) || len(key) > maxParsedBytes {
				return nil
			}
			row = append(binary.AppendUvarint(append(row, 0), uint64(len(key))), key...)
		case types.Int:
			row = binary.AppendVarint(append(row, 1), int64(key))
		default:
			e.spend(faultSteps, 0)
			row = fmt.Appendf(row, "%T %[1]v;", key)
		}
	}
	return listKey(row)
}
