package config

import (
	"strings"
	"testing"
)

func TestWrongSettingsOfTheRegistrySayWhatToDoAndHideThePassword(t *testing.T) {
	for setting, want := range map[string]string{
		"url=registry:8081":         "such as http://registry:8081",
		"url=http://me:of-a-test@r": "put them in firn.console.schema.registry.user.info",
		"user.info=of-a-test":       "NAME:PASSWORD",
	} {
		_, err := Load(Sources{Set: []string{"firn.console.schema.registry." + setting}})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "of-a-test") {
			t.Errorf("%s: %v", setting, err)
		}
	}
}
