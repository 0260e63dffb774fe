package config

import (
	"maps"
	"slices"

	"github.com/firnlog/firn/broker/server"
	"github.com/firnlog/firn/internal/settings"
)

// ExemptListener returns the name of the listener that is exempt from max.connections. As in Kafka, that is the
// inter-broker listener. It returns "" if the broker has only one listener, or if no other node can join it.
func (c Config) ExemptListener() string {
	if controller, _ := c.ControllerListener(); len(c.Listeners) < 2 || controller == nil && c.Alone() {
		return ""
	}
	return c.Quorum.BrokerListener
}

// listenerLimitRow returns the row for a per-listener connection limit, or false if name is any other setting.
func listenerLimitRow(limits *server.ConnectionLimits, name string) (row, bool) {
	listener, setting := settings.ListenerLimit(name)
	if listener == "" {
		return row{}, false
	}
	field := &limits.MaxConnectionCreationRatePerListener
	if setting == "max.connections" {
		field = &limits.MaxConnectionsPerListener
	}
	return row{name, into(field, func(text string) (map[string]int, error) {
		limit, err := integer[int](text)
		changed := map[string]int{} // copy the map, which the original Config shares
		maps.Copy(changed, *field)
		changed[listener] = limit
		return changed, err
	})}, true
}

func (r *reader) listenerLimits(cfg *Config) {
	for _, name := range slices.Sorted(maps.Keys(r.settings.values)) {
		if row, ok := listenerLimitRow(&cfg.Server.ConnectionLimits, name); ok {
			r.failAt(name, row.set(r.text(name)))
		}
	}
}
