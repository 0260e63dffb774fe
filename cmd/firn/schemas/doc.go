// Package schemas implements `firn schema`, which lists, prints, registers, checks and deletes schemas through the REST
// API of any schema registry. It leaves validation and compatibility to that registry.
package schemas
