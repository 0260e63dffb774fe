// Package pattern compiles the regular expressions that clients send, with limits on their memory and compile time.
// ListTransactions, group subscriptions and message searches use it. Patterns of the node's own configuration and of
// the command line are not limited.
package pattern
