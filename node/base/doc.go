// Package base is the first stage of a node's startup: it locks the node's directories, opens the metadata, and then
// opens the logs that the metadata lists. A broker builds on it, a restore creates directories with it, and tests use
// it alone. It knows nothing of the object store, partitions or clients.
package base
