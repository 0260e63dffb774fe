// Package wire encodes and decodes the Kafka protocol: the table of supported APIs and versions, request headers,
// bounded decoding of request bodies into kmsg types, the in-place view of a Produce request, and responses as lists of
// chunks (bytes or file regions). broker/server reads frames with it, and broker/api decodes requests and encodes
// responses. It never uses a connection, a log or cluster metadata, and never copies record data.
package wire
