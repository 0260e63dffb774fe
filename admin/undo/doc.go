// Package undo serves the routes that list deleted topics and hidden records, bring them back, or drop them. A node
// adds the routes to its HTTP listener. It only proposes commands, and never touches the bucket or a log.
package undo
