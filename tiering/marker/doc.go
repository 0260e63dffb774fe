// Package marker verifies that all nodes of a cluster use the same bucket. The controller writes one small object, the
// marker. A node that joins the cluster, or whose object store changes, must find it in its own store. Package node
// runs the check before it registers the broker. Once the store is verified, a restart needs neither the controller nor
// the bucket for the check. A single node needs no check: its store becomes the cluster's.
package marker
