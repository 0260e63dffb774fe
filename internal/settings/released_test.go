package settings

import (
	"testing"

	"github.com/firnlog/firn/internal/testing/released"
)

// Files and programs set them, and go by their defaults.
func TestReleasedSettingsStay(t *testing.T) {
	settings := map[string]string{}
	for kind, rows := range map[string][]Setting{"broker": Broker(), "topic": Topic(), "group": Group()} {
		for _, setting := range rows {
			value := setting.Type.String()
			if setting.HasDefault {
				value += " " + setting.Default
			}
			settings[kind+" "+setting.Name] = value
		}
	}
	released.Check(t, "settings", settings)
}
