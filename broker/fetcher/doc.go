// Package fetcher fetches records from leaders for the follower replicas of a broker. It keeps one connection and one
// fetch session for each leader and fetcher thread, and passes each response to its partition. A node has one Fetcher.
// broker/replica processes the responses, and the metadata determines the leaders.
package fetcher
