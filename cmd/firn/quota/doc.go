// Package quota implements `firn quota`, which sets, lists and deletes the quotas of users, client ids and IP addresses
// through the Kafka protocol.
package quota
