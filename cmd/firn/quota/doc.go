// Package quota is `firn quota`: it sets, lists and deletes the quotas of users, client ids and addresses by Kafka's
// protocol.
package quota
