// Package catalog opens an Iceberg table, either by its location or by its name in a REST catalog. It contains the REST
// client, authentication with a token, OAuth2, Google credentials or SigV4, and access to the table's files with the
// credentials that the catalog vends.
//
// The package never retries a commit that may have been applied, and keeps secrets out of its errors.
package catalog
