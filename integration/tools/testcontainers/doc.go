// Command testcontainers starts an image with the Kafka module of Testcontainers, and prints a record that it has
// produced and consumed. The Java and Python programs beside it do the same. integration/containers runs them. It is a
// separate module, to keep Docker's dependencies out of firn's.
package main
