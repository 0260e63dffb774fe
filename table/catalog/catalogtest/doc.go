// Package catalogtest provides an Iceberg REST catalog for tests. It keeps the metadata in memory, and assigns other
// field ids than a client proposes. It has no authentication and no faults: tests wrap it to add those.
package catalogtest
