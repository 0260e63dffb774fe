package config

import (
	"time"

	"github.com/firnlog/firn/internal/settings"
)

// Links configures cluster links.
type Links struct {
	Dir   string            // a directory with a NAME.properties file for each link (firn.link.config.dir, none)
	Files map[string]string // the path of each link's properties file, by link name (firn.link.NAME.config)
	Poll  time.Duration     // how often source clusters are polled for changes (firn.link.poll.ms, 5 s)
}

func (r *reader) linkFiles(cfg *Config) {
	for setting := range r.settings.values {
		if name, found := settings.LinkOfConfig(setting); found {
			if cfg.Links.Files == nil {
				cfg.Links.Files = map[string]string{}
			}
			cfg.Links.Files[name] = r.text(setting)
		}
	}
}
