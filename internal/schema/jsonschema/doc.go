// Package jsonschema parses, prints and compares JSON Schemas of drafts 4 to 2020-12, and validates values against
// them. Package format uses it. A $ref resolves within the schema and its references, and never opens a URL or a file.
package jsonschema
