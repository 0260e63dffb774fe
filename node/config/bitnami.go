package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/firnlog/firn/broker/auth/login"
	"github.com/firnlog/firn/internal/properties"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/settings"
)

// bitnamiPrefix is the prefix of the environment variables that set Kafka settings in Bitnami's container image.
const bitnamiPrefix = "KAFKA_CFG_"

// bitnamiOrigin is reported in messages as the source of a value that is a default of Bitnami's image.
const bitnamiOrigin = "the defaults of Bitnami's image"

// isBitnami reports whether the environment was written for Bitnami's image.
func (c container) isBitnami() bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(c.variables)), func(name string) bool {
		return strings.HasPrefix(name, bitnamiPrefix)
	})
}

// bitnamiFile looks for a file in the configuration directories of Bitnami's image. It returns the path, or "" if the
// file does not exist.
func (c container) bitnamiFile(name string) string {
	for _, dir := range []string{
		cmp.Or(c.variables["KAFKA_MOUNTED_CONF_DIR"], "/bitnami/kafka/config"), "/opt/bitnami/kafka/config",
	} {
		if exists(c.root, dir, name) {
			return filepath.Join(c.root, dir, name)
		}
	}
	return ""
}

// bitnamiName returns the setting for a KAFKA_CFG_ variable whose prefix has been removed. Bitnami writes the listener
// names SASL_SSL and SASL_PLAINTEXT with a single underscore, which would otherwise become a dot.
func bitnamiName(variable string) string {
	name := properties.NameOfVariable(variable)
	for _, protocol := range []string{"ssl.", "plaintext."} {
		key, found := strings.CutPrefix(name, settings.ListenerPrefix+"sasl."+protocol)
		if found && (strings.Contains(key, "ssl.") || strings.Contains(key, "sasl.")) {
			return settings.ListenerPrefix + "sasl_" + protocol + key
		}
	}
	return name
}

// forBitnami reports whether a variable is an input of Bitnami's start script, rather than a setting.
func forBitnami(variable string) bool {
	switch strings.TrimSuffix(variable, "_FILE") {
	case "KAFKA_CLIENT_USERS", "KAFKA_CLIENT_PASSWORDS", "KAFKA_INTER_BROKER_USER", "KAFKA_INTER_BROKER_PASSWORD",
		"KAFKA_CONTROLLER_USER", "KAFKA_CONTROLLER_PASSWORD", "KAFKA_CERTIFICATE_PASSWORD", "KAFKA_TLS_TYPE",
		"KAFKA_TLS_TRUSTSTORE", "KAFKA_MOUNTED_CONF_DIR", "KAFKA_INITIAL_CONTROLLERS", "KAFKA_KRAFT_CLUSTER_ID",
		"KAFKA_ENABLE_KRAFT", "KAFKA_SKIP_KRAFT_STORAGE_INIT", "KAFKA_CLIENT_LISTENER_NAME", "KAFKA_CLIENT_SASL_MECHANISM":
		return true
	}
	return strings.HasPrefix(variable, "KAFKA_TLS_") && strings.HasSuffix(variable, "_CLIENT_AUTH")
}

// secret returns the content of the file that VARIABLE_FILE names or, if that is unset, the value of the variable.
func (r *reader) secret(variable string) string {
	file := r.container.variables[variable+"_FILE"]
	if file == "" {
		return r.container.variables[variable]
	}
	text, err := properties.ReadSecret(file)
	if err != nil {
		r.fail(fmt.Errorf("%s_FILE: %w", variable, err))
	}
	return text
}

// bitnamiClientAuth derives ssl.client.auth from KAFKA_TLS_CLIENT_AUTH and, per listener, from
// KAFKA_TLS_<listener>_CLIENT_AUTH. They apply even without other Bitnami variables. A variable that names an unknown
// listener causes a warning later.
func (r *reader) bitnamiClientAuth() {
	for _, variable := range slices.Sorted(maps.Keys(r.container.variables)) {
		rest, isTLS := strings.CutPrefix(variable, "KAFKA_TLS_")
		if listener, found := strings.CutSuffix(rest, "_CLIENT_AUTH"); isTLS && found {
			r.imply(listenerPrefix(listener)+"ssl.client.auth", r.container.variables[variable], variable)
		}
	}
	r.imply("ssl.client.auth", r.container.variables["KAFKA_TLS_CLIENT_AUTH"], "KAFKA_TLS_CLIENT_AUTH")
}

// bitnamiTLS uses the key store and trust store at the fixed paths of Bitnami's image. If there is a key store,
// ssl.client.auth defaults to required.
func (r *reader) bitnamiTLS() {
	c := r.container
	kind := strings.ToLower(cmp.Or(c.variables["KAFKA_TLS_TYPE"], "JKS"))
	keys := c.bitnamiFile("certs/kafka.keystore." + kind)
	if keys == "" {
		return
	}
	r.imply("ssl.client.auth", "required", bitnamiOrigin)
	const variable = "KAFKA_CERTIFICATE_PASSWORD"
	password := r.secret(variable)
	switch {
	case r.isSet("ssl.keystore.location") || r.isSet("ssl.keystore.key"):
	case kind == "pem":
		r.implyFile("ssl.keystore.certificate.chain", keys, bitnamiOrigin)
		r.implyFile("ssl.keystore.key", strings.TrimSuffix(keys, kind)+"key", bitnamiOrigin)
	default:
		r.imply("ssl.keystore.location", keys, bitnamiOrigin)
	}
	r.imply("ssl.key.password", password, variable)
	if !r.isSet("ssl.truststore.certificates") {
		trusted := c.variables["KAFKA_TLS_TRUSTSTORE_FILE"]
		if trusted == "" {
			trusted = c.bitnamiFile("certs/kafka.truststore." + kind)
		}
		r.imply("ssl.truststore.location", trusted, bitnamiOrigin)
	}
	if kind != "pem" {
		r.imply("ssl.keystore.password", password, variable)
		r.imply("ssl.truststore.password", password, variable)
	}
}

// account is a SASL user from the variables of Bitnami's image. A user without a password is not created, because the
// image's default password is public.
type account struct{ name, password string }

func (r *reader) account(prefix, defaultName string) account {
	return account{cmp.Or(r.secret(prefix+"_USER"), defaultName), r.secret(prefix + "_PASSWORD")}
}

func (r *reader) clientAccounts() (accounts []account) {
	isSeparator := func(c rune) bool { return strings.ContainsRune(",; \t", c) }
	names := strings.FieldsFunc(cmp.Or(r.secret("KAFKA_CLIENT_USERS"), "user"), isSeparator)
	passwords := strings.FieldsFunc(r.secret("KAFKA_CLIENT_PASSWORDS"), isSeparator)
	if len(passwords) > 0 && len(passwords) != len(names) {
		r.fail(errors.New("KAFKA_CLIENT_PASSWORDS must have one password for each user of KAFKA_CLIENT_USERS"))
		return nil
	}
	for i, password := range passwords {
		accounts = append(accounts, account{names[i], password})
	}
	return accounts
}

// bitnamiSASL configures the SASL listeners and the bootstrap users from the user and password variables of Bitnami's
// image.
func (r *reader) bitnamiSASL(cfg *Config, secured []Listener) {
	r.imply(mechanismsSetting, login.Plain+","+login.ScramSHA256+","+login.ScramSHA512, bitnamiOrigin)
	r.loginHint = " (KAFKA_CLIENT_PASSWORDS, KAFKA_INTER_BROKER_PASSWORD and KAFKA_CONTROLLER_PASSWORD have no default)"
	clients := r.clientAccounts()
	broker, controller := r.account("KAFKA_INTER_BROKER", "user"), r.account("KAFKA_CONTROLLER", "controller_user")
	toControllers := r.text("sasl.mechanism.controller.protocol")
	for _, mechanism := range settings.ParseList(r.text(mechanismsSetting)) {
		r.addFirstUsers(cfg, mechanism, clients...)
	}
	r.addFirstUsers(cfg, r.text("sasl.mechanism.inter.broker.protocol"), broker)
	r.addFirstUsers(cfg, toControllers, controller)
	for _, l := range secured {
		switch {
		case !l.SASL:
		case slices.Contains(settings.ParseList(strings.ToUpper(r.text(controllersSetting))), l.Name):
			if controller.password != "" {
				r.imply(listenerPrefix(l.Name)+mechanismsSetting, toControllers, bitnamiOrigin)
			}
			r.implyLogins(l.Name, controller, nil)
		case l.Name == cfg.Quorum.BrokerListener:
			r.implyLogins(l.Name, broker, clients)
		default:
			r.implyLogins(l.Name, account{}, clients)
		}
	}
}

// implyLogins generates a listener's sasl.jaas.config for PLAIN and SCRAM, unless that setting or a JAAS file is
// configured, or there are no accounts. own is the account with which this node logs in to other nodes, and users are
// the additional PLAIN accounts.
func (r *reader) implyLogins(listener string, own account, users []account) {
	quote := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace
	var options string
	if own.password != "" {
		options = fmt.Sprintf(` username="%s" password="%s"`, quote(own.name), quote(own.password))
		users = append(slices.Clone(users), own)
	}
	modules := map[string]string{login.ScramSHA256: "scram.ScramLoginModule required" + options}
	modules[login.ScramSHA512] = modules[login.ScramSHA256]
	for _, user := range users {
		options += fmt.Sprintf(` "user_%s"="%s"`, quote(user.name), quote(user.password))
	}
	modules[login.Plain] = "plain.PlainLoginModule required" + options
	for mechanism, module := range modules {
		if len(users) > 0 && r.loginFile.name == "" && !r.isSet(r.settings.NameAt(listener, mechanism, jaasSetting)) {
			r.imply(listenerPrefix(listener)+strings.ToLower(mechanism)+"."+jaasSetting, kafkaModules+module+";",
				bitnamiOrigin)
		}
	}
}

// addFirstUsers adds accounts to the bootstrap users, which a cluster without users creates. It does nothing unless the
// mechanism is SCRAM.
func (r *reader) addFirstUsers(cfg *Config, mechanism string, accounts ...account) {
	for _, a := range accounts {
		if a.password == "" || !strings.HasPrefix(strings.ToUpper(mechanism), "SCRAM-") {
			continue
		}
		credentials, err := login.NewCredentials(a.name, a.password, access.MinIterations)
		if err != nil {
			r.fail(fmt.Errorf("SCRAM user %s: %w", a.name, err))
		}
		for _, credential := range credentials {
			if strings.EqualFold(credential.Mechanism.String(), mechanism) {
				cfg.SASL.FirstUsers = append(cfg.SASL.FirstUsers, credential)
			}
		}
	}
}

// initialAddress returns this node's address from KAFKA_INITIAL_CONTROLLERS, a list of ID@HOST:PORT:DIRECTORY entries,
// or nil if the node is not listed.
func (r *reader) initialAddress(cfg *Config) *HostPort {
	for _, entry := range settings.ParseList(r.container.variables["KAFKA_INITIAL_CONTROLLERS"]) {
		voter, err := parseVoter(entry[:max(0, strings.LastIndex(entry, ":"))])
		if err == nil && voter.ID == cfg.NodeID {
			return hostPort(voter.Address)
		}
	}
	return nil
}
