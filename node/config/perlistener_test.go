package config

import (
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/settings"
)

func TestSecuritySettingsMayBeLeftBlank(t *testing.T) {
	blank := []string{"allow.everyone.if.no.acl.found=", "super.users=", "authorizer.class.name=", "security.inter.broker.protocol="}
	for _, setting := range settings.Broker() {
		if settings.PerListener(setting.Name) {
			blank = append(blank, setting.Name+"=", "listener.name.plaintext."+setting.Name+"=")
		}
	}
	set(t, blank...)
}

func TestABlankDoesNotSwitchClientCertificatesOff(t *testing.T) {
	for _, blank := range []string{"ssl.client.auth=", "listener.name.ssl.ssl.client.auth="} {
		cfg := set(t, "listeners=SSL://:9092", "ssl.client.auth=required", blank)
		if got, _ := cfg.Settings.OfListener("SSL", "", "ssl.client.auth"); got != "required" {
			t.Errorf("%s makes it %q", blank, got)
		}
	}
	if _, err := Load(Sources{Environ: []string{"AUTH="}, Set: []string{
		"config.providers=env", "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider",
		"ssl.client.auth=${env:AUTH}",
	}}); err == nil {
		t.Error("a provider that gives nothing is taken for none")
	}
}

func TestASettingThatNoListenerReadsIsWarnedOf(t *testing.T) {
	for setting, stray := range map[string]bool{
		"a.ssl.client.auth=required":                        false,
		"a.scram-sha-512.connections.max.reauth.ms=1":       false,
		"a.oauthbearer.sasl.oauthbearer.expected.issuer=us": false,
		"a.ssl.ssl.client.auth=required":                    true, // what a variable for the listener A_SSL becomes
		"a.scram.sha.512.connections.max.reauth.ms=1":       true,
		"a.PLAIN.connections.max.reauth.ms=1":               true,
		"a.plain.ssl.client.auth=required":                  true,
	} {
		said := noticesOf(load(t, withSASL("sasl.enabled.mechanisms=SCRAM-SHA-512", settings.ListenerPrefix+setting)))
		if strings.Contains(said, "is ignored") != stray {
			t.Errorf("%s: %s", setting, said)
		}
	}
}
