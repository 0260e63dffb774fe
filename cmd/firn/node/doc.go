// Package node holds the commands that run a broker or prepare one: serve, config, restore, healthcheck,
// kubernetes-rack and demo. It is the only part of the command line that imports package firn; the other commands are
// clients.
package node
