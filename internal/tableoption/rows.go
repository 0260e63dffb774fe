package tableoption

// RowPath returns the path at which the rows of a table have a field of the record values, given the table's options
// Schema and Mode. It returns nil if they lack the field, because it belongs to the envelope of Kafka Connect or
// Debezium.
func RowPath(schema, mode string, path []string) []string {
	within := func(name string) []string {
		if len(path) > 1 && path[0] == name {
			return path[1:]
		}
		return nil
	}
	if schema == "connect" || schema == "infer" && mode == "debezium" && within("payload") != nil {
		path = within("payload")
	}
	if mode == "debezium" {
		return within("after")
	}
	return path
}
