// Package broker is `firn broker`: it lists the brokers of a cluster, empties one, and has the cluster forget it. The
// moves are those of package reassign.
package broker
