package simulation

// checkers judge the cluster, whatever the workloads are.
func checkers() []part {
	return []part{
		{name: "ledgers", chance: 1, begin: ledgers},
	}
}
