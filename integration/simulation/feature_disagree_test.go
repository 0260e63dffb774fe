//go:build integration

package simulation

// filesDisagree gives one broker other values of cluster-wide settings. None of them may cost a record: the cluster
// holds unclean elections only if all nodes enable them.
func filesDisagree(a *actor) {
	odd := oneOf(a.random, a.brokers()...)
	odd.settings = append(odd.settings, "min.insync.replicas=2", "num.partitions=2", "offsets.topic.num.partitions=1")
	a.set("unclean.leader.election.enable=false")
	odd.settings = append(odd.settings, "unclean.leader.election.enable=true")
}
