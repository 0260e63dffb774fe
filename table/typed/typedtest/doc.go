// Package typedtest provides an in-memory schema.Source for tests, and helpers that encode records for its schemas.
package typedtest
