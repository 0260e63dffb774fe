// Package streamsinfo reads the description of a streams group for `firn group` and the console. It also defines the
// tagged field in which firn adds the group's statuses, which Kafka sends only to members. It sends no requests.
package streamsinfo
