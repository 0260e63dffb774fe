package schema

import (
	"bytes"
	"errors"
	"slices"
	"strconv"

	"github.com/firnlog/firn/internal/schema/logical"
)

// typed converts a value to the JSON of Frame.Typed.
func (c *avroConversion) typed(plan *avroPlan, depth int) {
	switch kind := plan.written.Type; {
	case !c.withinLimits(depth):
	case kind == "union":
		if index, ok := c.choice(len(plan.parts)); ok {
			c.typed(plan.parts[index](), depth+1)
		}
	case kind == "array":
		c.json = append(c.json, '[')
		c.items(func() { c.typed(plan.parts[0](), depth+1) })
		c.json = append(c.json, ']')
	case kind == "map":
		c.entries(func() { c.typed(plan.parts[0](), depth+1) })
	case kind == "enum":
		if index, ok := c.choice(len(plan.symbols)); ok {
			c.write("string", plan.symbols[index])
		}
	case plan.written.isRecord():
		c.typedRecord(plan, depth+1)
	case kind == "fixed":
		c.typedBytes(plan, c.take(int64(plan.written.Size)))
	case kind == "bytes" || kind == "string":
		c.typedBytes(plan, c.take(c.long()))
	case kind == "null":
		c.json = append(c.json, "null"...)
	default:
		c.typedScalar(plan)
	}
}

func (c *avroConversion) typedRecord(plan *avroPlan, depth int) {
	if plan.logical.Kind == logical.VariableDecimal {
		scale := c.long()
		c.typedDecimal(c.take(c.long()), scale)
		return
	}
	c.json = append(c.json, '{')
	first := len(c.json)
	for i := 0; i < len(plan.members) && c.err == nil; i++ {
		member, before, rest := &plan.members[i], len(c.json), c.rest
		c.json = append(separate(c.json, before-first), member.label...)
		if member.added {
			c.rest = member.value
		}
		c.typed(member.plan(), depth)
		if member.added {
			c.rest = rest
		}
		if member.label == nil { // what is discarded counts too, so that the limit still bounds the time
			c.json, c.limit = c.json[:before], c.limit-int64(len(c.json)-before)
		}
	}
	c.json = append(c.json, '}')
}

// typedScalar converts a boolean or a number.
func (c *avroConversion) typedScalar(plan *avroPlan) {
	codec := c.primitives[plan.written.Type]
	if codec == nil {
		c.fail(errors.New("its schema refers to an undefined type"))
		return
	}
	var leaf any
	c.rest, c.err = codec.Decode(c.rest, &leaf)
	bits := 64
	if plan.as == "float" {
		bits = 32
	}
	switch leaf := leaf.(type) {
	case bool:
		c.json = strconv.AppendBool(c.json, leaf)
	case int32:
		c.typedInteger(plan, int64(leaf))
	case int64:
		c.typedInteger(plan, leaf)
	case float32:
		c.json = appendTypedFloat(c.json, float64(leaf), bits)
	case float64:
		c.json = appendTypedFloat(c.json, leaf, bits)
	}
}

func (c *avroConversion) typedInteger(plan *avroPlan, n int64) {
	switch {
	case plan.as == "float":
		c.json = appendTypedFloat(c.json, float64(float32(n)), 32)
	case plan.as == "double":
		c.json = appendTypedFloat(c.json, float64(n), 64)
	case plan.logical.Unit != 0:
		c.json = logical.AppendTime(c.json, plan.logical.Kind, n, plan.logical.Unit)
	default:
		c.json = strconv.AppendInt(c.json, n, 10)
	}
}

// typedBytes converts a string, bytes or a fixed.
func (c *avroConversion) typedBytes(plan *avroPlan, data []byte) {
	switch as := plan.logical; {
	case c.err != nil:
	case as.Kind == logical.Decimal:
		c.typedDecimal(data, int64(as.Scale))
	case as.Kind == logical.VariableDecimal:
		c.typedDecimal(c.splitBigDecimal(data))
	case as.Kind == logical.UUID:
		c.write("string", formatUUID(data))
	case as.Kind == logical.Interval:
		c.interval(data)
	case as.EndsInZ():
		c.write("string", string(bytes.TrimSuffix(data, []byte("Z"))))
	case plan.as == "string":
		c.write("string", string(data))
	default:
		quote := len(c.json)
		c.write("bytes", data)
		if c.err == nil {
			c.json = slices.Insert(c.json, quote+1, markByte, byte(MarkLatin1))
		}
	}
}

func (c *avroConversion) typedDecimal(unscaled []byte, scale int64) {
	if c.err == nil {
		c.json, c.err = appendTypedDecimal(c.json, unscaled, scale)
	}
}
