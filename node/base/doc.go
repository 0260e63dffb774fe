// Package base is the first stage of a node's startup: it locks the node's directories, opens the metadata, and then
// opens the logs that the metadata lists. A broker adds the later stages on top, a restore uses it to initialize
// directories, and tests run it alone. It does not access the object store, replicate partitions or serve clients.
package base
