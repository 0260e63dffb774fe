// Package clientconfig converts Kafka client properties, from a file and the environment, into connection settings:
// TLS, a SASL mechanism for brokers, and credentials for HTTP. It accepts the property names of the Java client and of
// librdkafka, and ignores unrelated properties. Commands and links use it. Its errors must not quote secrets.
package clientconfig
