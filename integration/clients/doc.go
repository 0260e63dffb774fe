// Package clients tests the built binary with other projects' programs: the clients listed in table_test.go, Kafka
// Streams, Kafka's command-line tools, and Kafka's dump tool on the files of a stopped node. Each client reads what
// every other client has written, and they share topics as members of groups. The tests of a program that is not
// installed are skipped, or fail with FIRN_CI=1.
package clients
