// Package fetcher fetches records from leaders for the follower replicas of a broker. It keeps one connection and one
// fetch session for each leader and fetcher thread, and passes each response to its partition. A node has one Fetcher,
// and cluster/link/copier has another for the source of each link.
// broker/replica processes the responses, and the metadata determines the leaders.
package fetcher
