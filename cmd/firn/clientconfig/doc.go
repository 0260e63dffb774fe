// Package clientconfig turns Kafka's client properties, of a file and of the environment, into what a command connects
// with: TLS, a SASL mechanism for brokers, a login for HTTP. It knows the names of Java's client and of librdkafka, and
// passes over properties that are about something else. Package cli uses it. Its errors never show a secret.
package clientconfig
