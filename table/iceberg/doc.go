// Package iceberg reads and writes the metadata of Apache Iceberg tables in format version 2: table JSON, schemas,
// manifest lists and manifests. A commit is a list of requirements and updates that a Catalog applies atomically.
// Directory is the catalog that needs no service.
//
// The export and table maintenance use it. It never opens a data file, and knows nothing about topics.
package iceberg
