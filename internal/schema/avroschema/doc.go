// Package avroschema parses and prints Avro schemas, and checks them against the specification's rules of schema
// resolution. Package format uses it. It leaves encoding and decoding to github.com/twmb/avro.
package avroschema
