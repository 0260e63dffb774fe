package settings

// UndoOfDeletion returns the limits of the undo period for deleting a topic, and whether the deletion can be undone at
// all. That requires either tiered storage or, as indicated by remote, remote segments left from before it was
// disabled. With firn.remote.delete=false the topic's objects are kept, so no time limit applies.
func UndoOfDeletion(topic string, overrides map[string]string, broker BrokerLookup, remote bool) (Undo, bool) {
	undo := UndoOfRemote(topic, overrides, broker)
	tiered := remote || isTrue(overrides["remote.storage.enable"])
	return undo, tiered && (undo.On() || !isTrue(topicValue(remoteDelete, overrides, broker)))
}
