package settings

// httpRows are firn's own settings of the HTTP listener and the console.
func httpRows() []row {
	return []row{
		{"firn.http.listener", String, "127.0.0.1:9644", ReadOnly, notEmpty, Acts,
			"HOST:PORT of /metrics, /healthz, /readyz and the JSON API."},
		{"firn.http.advertised.listener", String, "", ReadOnly, nil, Acts,
			"Where commands that know a broker find its HTTP listener: HOST:PORT, :PORT or a URL. By default at the port " +
				"of firn.http.listener."},
		{"firn.http.hosts", List, "", ReadOnly, hostNames, Acts,
			"More hosts under whose names the HTTP listener may be asked, such as a proxy, and whose pages may use it. " +
				"Addresses, localhost, the name of the machine and hosts of advertised.listeners are always taken; /metrics, " +
				"/healthz and /readyz answer to any."},
		{"firn.http.security.listener", String, "", ReadOnly, nil, Acts,
			"The name of the listener whose TLS, client certificates and users the HTTP listener takes."},
		{"firn.http.write", Boolean, "false", ReadOnly, nil, Acts,
			"Whether an HTTP listener that is open to other machines, and asks for no login, takes calls that change " +
				"something. Pins count as reading."},
		{"firn.http.metrics.auth", Boolean, "false", ReadOnly, nil, Acts,
			"Whether /metrics needs a login and, with ACLs, Describe on the cluster."},
		{"firn.http.pprof", Boolean, "false", ReadOnly, nil, Acts,
			"Whether the HTTP listener also serves Go's profiles under /debug/pprof."},
		{"firn.console.schema.registry.url", List, "", ReadOnly, nil, Acts,
			"URLs of the schema registry by which the console shows Avro, Protobuf and JSON Schema as JSON."},
		{"firn.console.schema.registry.user.info", Password, "", ReadOnly, nil, Acts,
			"NAME:PASSWORD with which the node logs in at the schema registry."},
		{"firn.console.search.bytes.per.second", Long, "536870912", ReadOnly, atLeast(0), Acts,
			"Bytes a second that the searches, downloads and replays of one user read together on a node; 0 is no limit."},
		{"firn.console.prices", String, "", ReadOnly, checkPrices, Acts,
			"What the object store charges, for the console: gb_month=PRICE,writes=PRICE,reads=PRICE,currency=NAME. " +
				"Requests are priced by the thousand."},
	}
}
