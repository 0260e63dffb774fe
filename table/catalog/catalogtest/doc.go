// Package catalogtest provides an Iceberg REST catalog for tests. It keeps the metadata in memory, and deliberately
// assigns field ids that differ from those a client proposes. Tests wrap it to add authentication or inject faults.
package catalogtest
