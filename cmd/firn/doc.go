// Command firn is the firn binary. It runs a node (serve, dev, demo), is a client for firn and other Kafka clusters
// (topic, produce, consume, group, txn, cluster, bench and others), and inspects firn's storage (tier, log).
//
// Every command takes --format json. Results go to stdout. An error is one line on stderr that says what to do. The
// exit status is 0 for success, 1 for failure, 2 for an invalid command line, 3 for partial success, and 4 for failed
// authentication or authorization. docs/reference/cli.md is generated from the commands' help.
package main
