package settings

// DecodesOtherKeys reports whether changing a topic's overrides from before to after makes its exported table start
// decoding record keys, or decode them differently. This matters to an erasure, which stores decoded keys only in the
// form that the table used when the erasure was requested.
func DecodesOtherKeys(before, after map[string]string) bool {
	old, next := ExportOf(before), ExportOf(after)
	return next.DecodesKeys() && (next.Schema != old.Schema || next.Mode != old.Mode)
}
