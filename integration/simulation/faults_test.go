package simulation

// faults happen to nodes, disks, the network, clocks and the bucket, or are an operator's work.
func faults() []part {
	return []part{
		{name: "kill", chance: 0.5, strike: kill},
	}
}
