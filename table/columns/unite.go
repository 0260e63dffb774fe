package columns

// DecimalOf returns a Decimal column with the given numbers of digits before and after the decimal point. A negative
// count is treated as 0. It returns a String column if the total exceeds MaxPrecision.
func DecimalOf(whole, fraction int) Column {
	precision := max(whole, 0) + max(fraction, 0)
	if precision > MaxPrecision {
		return Column{Type: String}
	}
	return Column{Type: Decimal, Precision: precision, Scale: max(fraction, 0)}
}

// Unite returns the union of the fields of two schema versions, as input for Merge. It may modify and retain both
// arguments. A field in both gets its newer name, unless older already lists that name as an alias. It gets the wider
// type for int and long, float and double, or two decimals that fit in one. Otherwise the newer type wins, because
// future records will have it.
func Unite(older, newer Schema) Schema {
	used := namesIn(older, newer)
	for i, at := range older.match(newer) {
		if field := newer[i]; at >= 0 {
			older[at].history.seeType(&older[at])
			older[at].history.seeType(&field)
			both := uniteTypes(older[at], field)
			used.identify(&both, &field, &older[at])
			both.Field = both.names()[0]
			both.continueHistory(&older[at], &field)
			both.BytesOrText = both.history.wasBytes && both.history.wasText
			older[at] = both
		} else if len(older) < maxSourceFields {
			used.identify(&field, &newer[i], nil)
			field.history.reuses = older.hasRetired(field.Field)
			older = append(older, field)
		}
	}
	return older
}

func uniteTypes(older, newer Column) Column {
	switch {
	case older.Type == Long && newer.Type == Int, older.Type == Double && newer.Type == Float:
		return older
	case older.Type != newer.Type:
		return newer
	case older.Type == Decimal:
		both := DecimalOf(max(older.Precision-older.Scale, newer.Precision-newer.Scale), max(older.Scale, newer.Scale))
		if both.Type != Decimal {
			return newer
		}
		older.Precision, older.Scale = both.Precision, both.Scale
	case older.Type == Struct:
		older.Children = Unite(older.Children, newer.Children)
	case len(older.Children) > 0:
		last := len(older.Children) - 1
		older.Children[last] = uniteTypes(older.Children[last], newer.Children[last])
	}
	return older
}
