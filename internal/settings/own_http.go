package settings

// httpRows are firn's own settings of the HTTP listener and the console.
func httpRows() []row {
	return []row{
		{"firn.http.listener", String, "127.0.0.1:9644", ReadOnly, notEmpty, Acts,
			"HOST:PORT of the HTTP listener: /metrics, /healthz, /readyz, the HTTP API and the console."},
		{"firn.http.advertised.listener", String, "", ReadOnly, nil, Acts,
			"Where commands that know a broker find its HTTP listener: HOST:PORT, :PORT or a URL. Defaults to the port of " +
				"firn.http.listener."},
		{"firn.http.hosts", List, "", ReadOnly, hostNames, Acts,
			"Additional host names, such as a proxy's, under which the HTTP listener accepts requests and whose pages may use " +
				"it. IP addresses, localhost, the machine's name and the hosts in advertised.listeners are always accepted. " +
				"/metrics, /healthz and /readyz accept any host."},
		{"firn.http.security.listener", String, "", ReadOnly, nil, Acts,
			"The listener whose TLS settings, client certificates and users the HTTP listener uses. If this is unset " +
				"and every listener requires authentication, HTTP does too, with the users of one of them, and serves TLS " +
				"next to plain HTTP if that listener has TLS."},
		{"firn.http.write", Boolean, "false", ReadOnly, nil, Acts,
			"Whether an HTTP listener that other machines can reach without authentication accepts requests that change " +
				"something. Pins count as reads."},
		{"firn.http.metrics.auth", Boolean, "false", ReadOnly, nil, Acts,
			"Whether /metrics requires authentication and, with ACLs, Describe on the cluster. If this is unset and the " +
				"HTTP API requires authentication, only the series that name topics, groups or users do. An explicit false " +
				"serves all series to everyone."},
		{"firn.http.pprof", Boolean, "false", ReadOnly, nil, Acts,
			"Whether the HTTP listener also serves Go's profiles under /debug/pprof."},
		{"firn.registry.listener", String, "", ReadOnly, nil, Acts,
			"HOST:PORT of the schema registry, usually with port 8081; empty disables it. It requires authentication if a " +
				"Kafka listener does, with the TLS settings and users of firn.http.security.listener or else of that " +
				"listener. A node that is only a controller ignores it."},
		{"firn.registry.advertised.listener", String, "", ReadOnly, nil, Acts,
			"Where commands that know a broker find its schema registry: HOST:PORT, :PORT or a URL. Defaults to the port of " +
				"firn.registry.listener."},
		{"firn.console.schema.registry.url", List, "", ReadOnly, nil, Acts,
			"URLs of the schema registry that the console uses to show Avro, Protobuf and JSON Schema as JSON."},
		{"firn.console.schema.registry.user.info", Password, "", ReadOnly, nil, Acts,
			"NAME:PASSWORD with which the node authenticates to the schema registry."},
		{"firn.console.search.bytes.per.second", Long, "536870912", ReadOnly, atLeast(0), Acts,
			"Maximum bytes per second that one user's searches, downloads and replays read on a node; 0 is no limit."},
		{"firn.console.prices", String, "", ReadOnly, checkPrices, Acts,
			"Object store prices for the console's cost estimate: gb_month=PRICE,writes=PRICE,reads=PRICE,currency=NAME. " +
				"Request prices are per thousand."},
	}
}
