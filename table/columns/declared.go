package columns

// declare applies the types from a JSON value's own schema to a column and its children. JSON alone does not show
// whether a string is text or base64, or whether a number is a float or a double. field is nil if the schema lacks the
// column's field.
func (n *node) declare(field *Column) {
	if field == nil || field.Type == JSON {
		field = &Column{}
	}
	isOtherObject := field.Type != n.kind && (field.Type == Struct || field.Type == Map)
	n.barred = n.kind != JSON && ((field.Type == Binary) != (n.kind == Binary) || isOtherObject)
	n.exact, n.utc = field.Type != Float, field.Type == Timestamp && n.kind == Timestamp
	// Redo the field's older columns, which the parent's loop has just declared with a nil field.
	for _, earlier := range n.earlier {
		earlier.declare(field)
	}
	declared := make([]*Column, len(n.children))
	switch {
	case field.Type != n.kind:
	case n.kind == Struct:
		for i := range field.Children {
			if at, found := n.byField[field.Children[i].Field]; found {
				declared[at] = &field.Children[i]
			}
		}
	case len(declared) > 0:
		declared[len(declared)-1] = &field.Children[len(declared)-1]
	}
	for i, child := range n.children {
		child.declare(declared[i])
	}
}
