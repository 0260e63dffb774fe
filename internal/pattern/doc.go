// Package pattern compiles the regular expressions that clients send, with limits on their memory and compile time. It
// is used for ListTransactions, group subscriptions, message searches, links and read replicas. Patterns that come from
// the node's own configuration, or that a command evaluates itself, are not limited.
package pattern
