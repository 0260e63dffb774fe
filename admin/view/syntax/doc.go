// Package syntax reads the JSON documents of admin/view from their Go source, with their comments.
// admin/console/typegen translates them to TypeScript, and a test of package node generates
// docs/reference/http-api.md from them. It does not check types, and is not part of the firn binary.
package syntax
