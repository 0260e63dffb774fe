package settings

// brokerTopicRows returns the broker settings for creating, altering and deleting topics.
func brokerTopicRows() []row {
	return []row{
		{"alter.config.policy.class.name", Class, null, ReadOnly, nil, NoEffect,
			"firn does not load Java classes. Every valid setting is accepted."},
		{"auto.create.topics.enable", Boolean, "true", ReadOnly, nil, Acts,
			"Whether a missing topic is created automatically when a client requests it."},
		{"create.topic.policy.class.name", Class, null, ReadOnly, nil, NoEffect,
			"firn does not load Java classes. Every valid topic is accepted."},
		{"default.replication.factor", Int, "1", ReadOnly, nil, Acts,
			"Default replication factor of new topics. In a cluster, it is 3 unless a node sets it. With too few brokers, " +
				"replicas are added as brokers join."},
		{"delete.topic.enable", Boolean, "true", ReadOnly, nil, Acts,
			"Whether topics may be deleted."},
		{"errors.deadletterqueue.auto.create.topics.enable", Boolean, "false", ClusterWide, nil, Acts,
			"Whether the broker creates a share group's dead-letter topic if it is missing."},
		{"errors.deadletterqueue.topic.name.prefix", String, "dlq.", ClusterWide, nil, Acts,
			"Required prefix of the dead-letter topics of share groups."},
		{"max.request.partition.size.limit", Int, "2000", ReadOnly, atLeast(1), NoEffect, ""},
		{"num.partitions", Int, "1", ReadOnly, atLeast(1), Acts,
			"Default number of partitions of new topics."},
	}
}
