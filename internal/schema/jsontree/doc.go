// Package jsontree parses and prints JSON without changing the order of keys or the digits of numbers, which are part
// of a schema's identity. Packages avroschema, jsonschema and table/typed use it. It does not interpret schemas.
package jsontree
