package settings

// brokerTransactionRows are the settings of transactions.
func brokerTransactionRows() []row {
	return []row{
		{"add.partitions.to.txn.retry.backoff.max.ms", Int, "100", ReadOnly, atLeast(0), NoEffect, ""},
		{"add.partitions.to.txn.retry.backoff.ms", Int, "20", ReadOnly, atLeast(1), NoEffect, ""},
		{"transaction.abort.timed.out.transaction.cleanup.interval.ms", Int, "10000", ReadOnly, atLeast(1), Acts,
			"Milliseconds between two checks for timed-out transactions."},
		{"transaction.max.timeout.ms", Int, "900000", ReadOnly, atLeast(1), Acts,
			"Maximum transaction timeout."},
		{"transaction.partition.verification.enable", Boolean, "true", ClusterWide, nil, Acts,
			"Whether a partition must have been added to a transaction before it is written to. Produce version 12 and later " +
				"adds it implicitly."},
		{"transaction.remove.expired.transaction.cleanup.interval.ms", Int, "3600000", ReadOnly, atLeast(1), Acts,
			"Milliseconds between two checks for expired transactional ids."},
		{"transaction.state.log.load.buffer.size", Int, "5242880", ReadOnly, atLeast(1), NoEffect, ""},
		{"transaction.state.log.min.isr", Int, "2", ReadOnly, atLeast(1), Acts,
			"min.insync.replicas of __transaction_state, capped at its number of replicas."},
		{"transaction.state.log.num.partitions", Int, "50", ReadOnly, atLeast(1), Acts,
			"Partitions of __transaction_state, which is created on first use."},
		{"transaction.state.log.replication.factor", Short, "3", ReadOnly, atLeast(1), Acts,
			"Replication factor of __transaction_state. With too few brokers, replicas are added as brokers join."},
		{"transaction.state.log.segment.bytes", Int, "104857600", ReadOnly, atLeast(1), Acts,
			"Segment size of __transaction_state."},
		{"transaction.two.phase.commit.enable", Boolean, "false", ReadOnly, nil, NoEffect, ""},
		{"transactional.id.expiration.ms", Int, "604800000", ReadOnly, atLeast(1), Acts,
			"Milliseconds after which an unused transactional id expires."},
	}
}
