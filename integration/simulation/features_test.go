package simulation

// features shape the cluster and its settings.
func features() []part {
	return []part{
		{name: "cluster", chance: 1, begin: cluster},
		{name: "more-brokers", chance: 0.5, begin: moreBrokers},
	}
}
