package settings

// DecodesOtherKeys reports whether new overrides give a topic a table that decodes keys in another way. The key list of
// an erasure has decoded keys only for the table that the topic had at the order.
func DecodesOtherKeys(before, after map[string]string) bool {
	old, next := ExportOf(before), ExportOf(after)
	return next.DecodesKeys() && (next.Schema != old.Schema || next.Mode != old.Mode)
}
