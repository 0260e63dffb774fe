package settings

// CheckSharedStore refuses to begin the remote storage of a topic in a cluster of several nodes that has no object
// store. The folder that stands in for one is each node's own: the history of a partition would stay behind when its
// leader changes.
func CheckSharedStore(before, after map[string]string, broker BrokerLookup, nodes int) error {
	if nodes < 2 || !isTrue(after["remote.storage.enable"]) || isTrue(before["remote.storage.enable"]) {
		return nil
	}
	if _, explicit := broker("firn.object.store"); explicit {
		return nil
	}
	return invalid("remote.storage.enable requires an object store that all %d nodes of this cluster share: set "+
		"firn.object.store to the same URL on each and do a rolling restart", nodes)
}
