package config

import (
	"strings"

	"github.com/firnlog/firn/broker/auth/login"
	"github.com/firnlog/firn/internal/security/jaas"
)

// kafkaModules is the common prefix of the class names of Kafka's built-in login modules.
const kafkaModules = "org.apache.kafka.common.security."

// loginFile is a node's JAAS file, which applies to listeners that have no sasl.jaas.config.
type loginFile struct {
	name     string // the file's path, or "" if there is none
	read     bool
	sections jaas.File
}

// serverSection returns a listener's login modules from the JAAS file, which it reads on first use. An unreadable file
// causes only a warning here, because SCRAM and OAUTHBEARER listeners do not need it. Startup fails later if required
// credentials are missing.
func (r *reader) serverSection(listener string) []jaas.Entry {
	file := &r.loginFile
	if file.name != "" && !file.read {
		var err error
		file.read = true
		if file.sections, err = jaas.ReadFile(file.name); err != nil {
			r.settings.warn("%v", err)
			r.loginHint = " (" + err.Error() + ")"
		}
	}
	if section, found := file.sections[strings.ToLower(listener)+".KafkaServer"]; found {
		return section
	}
	return file.sections["KafkaServer"]
}

// fileOptions returns the options of a mechanism's login module from the JAAS file, for a listener without
// sasl.jaas.config. If the listener's section has a custom login module, it records an error and returns false.
// OAUTHBEARER is exempt, because login modules do not validate its tokens.
func (r saslReader) fileOptions(mechanism string) (options map[string]string, ok bool) {
	section := r.reader.serverSection(r.listener)
	for _, entry := range section {
		if mechanism != login.OAuthBearer && !strings.HasPrefix(entry.Module, kafkaModules) &&
			!strings.HasSuffix(entry.Module, ".Krb5LoginModule") {
			r.reject(mechanism, jaasSetting, "JAAS file %s: listener %s: firn does not load Java classes: use only Kafka's "+
				"own login modules, with their full names", r.reader.loginFile.name, r.listener)
			return nil, false
		}
	}
	return jaas.For(section, mechanism).Options, true
}
