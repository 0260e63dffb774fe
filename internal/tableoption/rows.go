package tableoption

// RowPaths returns the paths at which the rows of a table may have a field of the record values, given the table's
// options Schema and Mode. There is none if the field belongs to the envelope of Kafka Connect or Debezium, which they
// lack. enveloped says whether some records are in Connect's envelope.
func RowPaths(schema, mode string, path []string, enveloped bool) [][]string {
	const payload, described = "payload", "schema"
	opened := schema == "connect" || schema == "infer" && mode == "debezium"
	switch ofEnvelope := path[0] == payload || path[0] == described; {
	case opened && path[0] == payload && len(path) > 1:
		path = path[1:]
	case opened && ofEnvelope:
		return nil
	case schema == "infer" && !opened && enveloped && !ofEnvelope:
		return [][]string{path, append([]string{payload}, path...)}
	}
	switch {
	case mode != "debezium":
		return [][]string{path}
	case len(path) > 1 && path[0] == "after":
		return [][]string{path[1:]}
	}
	return nil
}
