package simulation

// workloads are the clients. Each checks what only it knows.
func workloads() []part {
	return []part{
		{name: "writers", chance: 1, begin: writers},
	}
}
