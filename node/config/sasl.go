package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/broker/auth/login"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/security/jaas"
	"github.com/firnlog/firn/internal/settings"
)

const (
	mechanismsSetting = "sasl.enabled.mechanisms"
	jaasSetting       = "sasl.jaas.config"
)

// SASL configures the authentication of clients, and this node's own credentials.
type SASL struct {
	// Listeners has an entry for each listener with SASL, by its name (sasl.*, connections.max.reauth.ms).
	Listeners map[string]login.Config
	// ToBrokers and ToControllers are this node's credentials for other nodes (sasl.mechanism.inter.broker.protocol,
	// sasl.mechanism.controller.protocol, sasl.jaas.config). Each is nil if its listener does not use SASL, or if no valid
	// credentials are configured.
	ToBrokers, ToControllers *login.Client
	// FailureDelay delays the response to a failed authentication (connection.failed.authentication.delay.ms, 100 ms).
	FailureDelay time.Duration
	// FirstUsers (--add-scram) and the users in FirstUsersFile (firn.bootstrap.user.file) are created if the cluster
	// has no users.
	FirstUsers     []access.Credential
	FirstUsersFile string
}

// sasl reads the SASL settings. The listeners must have been read.
func (r *reader) sasl(cfg *Config) {
	given := r.saslSettings()
	// Errors in inter-node authentication are fatal here only if other nodes and SASL settings are both configured.
	ofCluster := r.mistake
	if len(given) > 0 && !cfg.Alone() {
		ofCluster = r.failAt
	}
	s := &cfg.SASL
	s.Listeners = map[string]login.Config{}
	for _, listener := range cfg.Listeners {
		if !listener.SASL {
			continue
		}
		config := saslReader{r, listener.Name, r.failAt}.logins(s.FailureDelay)
		if listener.Name == cfg.Quorum.BrokerListener {
			s.ToBrokers = saslReader{r, listener.Name, ofCluster}.client("sasl.mechanism.inter.broker.protocol", &config)
		}
		r.warnOfClearText(listener, config)
		s.Listeners[listener.Name] = config
	}
	var ofControllers *login.Config
	if own := cfg.Quorum.Listener; own != nil && own.SASL {
		ofControllers = new(saslReader{r, own.Name, ofCluster}.controllerLogins(s.FailureDelay))
		r.warnOfClearText(*own, *ofControllers)
	}
	if to := cfg.Quorum.ToControllers; to.SASL {
		s.ToControllers = saslReader{r, to.Name, ofCluster}.client("sasl.mechanism.controller.protocol", ofControllers)
	}
	if ofControllers != nil {
		s.Listeners[cfg.Quorum.Listener.Name] = *ofControllers
	}
	if len(given) > 0 && len(s.Listeners) == 0 && !cfg.Quorum.ToControllers.SASL {
		r.settings.warn("%s is set, but no listener uses SASL: give one the protocol SASL_SSL or SASL_PLAINTEXT",
			given[0])
	}
}

// saslSettings returns the names of the supported SASL settings that are set to non-default values. It rejects Java
// classes that firn does not emulate, because ignoring them could admit clients that they would reject.
func (r *reader) saslSettings() (given []string) {
	const kafka = "org.apache.kafka.common.security."
	known := []string{
		kafka + "oauthbearer.OAuthBearerValidatorCallbackHandler", kafka + "oauthbearer.BrokerJwtValidator",
		kafka + "oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
		kafka + "plain.internals.PlainServerCallbackHandler",
	}
	for _, name := range slices.Sorted(maps.Keys(r.settings.values)) {
		setting, _ := settings.LookupBroker(name)
		value := r.settings.values[name].text
		if setting.Effect != settings.Acts || !strings.Contains(name, "sasl.") || value == "" || value == setting.Default {
			continue
		}
		given = append(given, name)
		if setting.Type == settings.Class && !slices.Contains(known, value) {
			r.failAt(name, errors.New("firn does not load Java classes and implements only Kafka's built-in handlers: remove "+
				"the setting to check passwords against sasl.jaas.config and tokens against sasl.oauthbearer.jwks.endpoint.url"))
		}
	}
	return given
}

func (r *reader) warnOfClearText(listener Listener, config login.Config) {
	for _, mechanism := range []string{login.Plain, login.OAuthBearer} {
		if !listener.TLS && !loopback(hostOf(listener.Address)) && slices.Contains(config.Mechanisms, mechanism) {
			r.settings.warn("listener %s offers %s without TLS: anyone who can read the network traffic can authenticate as "+
				"its users; use SASL_SSL",
				listener.Name, mechanism)
		}
	}
}

// addScram reads the arguments of --add-scram.
func (r *reader) addScram(cfg *Config, arguments []string) {
	for i, argument := range arguments {
		credential, err := login.ParseAddScram(argument)
		if err != nil {
			r.fail(fmt.Errorf("--add-scram number %d: %w", i+1, err))
		}
		cfg.SASL.FirstUsers = append(cfg.SASL.FirstUsers, credential)
	}
}

// validateSASL returns an error if an embedding program has set Listener.SASL without configuring mechanisms. Such a
// listener would accept unauthenticated clients.
func (c Config) validateSASL() error {
	for _, listener := range c.Listeners {
		if _, configured := c.SASL.Listeners[listener.Name]; listener.SASL && !configured {
			return fmt.Errorf("listener %s uses SASL but has no mechanisms: configure its protocol through the settings",
				listener.Name)
		}
	}
	return nil
}

// saslReader reads the SASL settings of one listener.
type saslReader struct {
	reader   *reader
	listener string
	failAt   func(name string, err error)
}

func (r saslReader) text(mechanism, key string) string {
	value, _ := r.reader.settings.OfListener(r.listener, mechanism, key)
	return value
}

func (r saslReader) reject(mechanism, key, format string, args ...any) {
	r.failAt(r.reader.settings.NameAt(r.listener, mechanism, key), fmt.Errorf(format, args...))
}

func (r saslReader) fill(mechanism string, rows ...row) {
	for _, row := range rows {
		if err := row.set(r.text(mechanism, row.name)); err != nil {
			r.reject(mechanism, row.name, "%w", err)
		}
	}
}

func knownMechanisms() []string {
	return []string{login.ScramSHA512, login.ScramSHA256, login.Plain, login.OAuthBearer}
}

func (r saslReader) mechanisms() []string {
	return settings.ParseList(strings.ToUpper(r.text("", mechanismsSetting)))
}

func (r saslReader) logins(failureDelay time.Duration) login.Config {
	return r.loginsBy(r.mechanisms(), failureDelay)
}

// controllerLogins returns the controller listener's SASL configuration. Since sasl.enabled.mechanisms may be shared
// with client listeners, it drops OAUTHBEARER, and drops PLAIN unless controllers use it or it has a sasl.jaas.config.
func (r saslReader) controllerLogins(failureDelay time.Duration) login.Config {
	used := strings.ToUpper(r.text("", "sasl.mechanism.controller.protocol"))
	config := r.loginsBy(slices.DeleteFunc(r.mechanisms(), func(mechanism string) bool {
		return mechanism == login.OAuthBearer ||
			mechanism == login.Plain && used != login.Plain && r.text(mechanism, jaasSetting) == ""
	}), failureDelay)
	config.OfControllers = true
	return config
}

func (r saslReader) loginsBy(mechanisms []string, failureDelay time.Duration) login.Config {
	config := login.Config{FailureDelay: failureDelay, MaxSession: map[string]time.Duration{}}
	r.fill("", row{"sasl.server.max.receive.size", into(&config.MaxFrameBytes, integer)})
	if config.MaxFrameBytes < leastRequestBytes {
		r.reject("", "sasl.server.max.receive.size", "no client could authenticate: must be at least %d", leastRequestBytes)
	}
	known := knownMechanisms()
	others := slices.DeleteFunc(slices.Clone(mechanisms), func(m string) bool { return m == "GSSAPI" })
	if len(others) > 0 && len(others) < len(mechanisms) {
		r.reader.settings.warn("listener %s does not offer GSSAPI: firn does not support Kerberos", r.listener)
		mechanisms = others
	}
	if len(mechanisms) == 0 || slices.ContainsFunc(mechanisms, func(m string) bool { return !slices.Contains(known, m) }) {
		r.reject("", mechanismsSetting, "listener %s requires one or more of %s, and no others: firn does not support "+
			"Kerberos (GSSAPI)",
			r.listener, strings.Join(known, ", "))
		return config
	}
	config.Mechanisms = mechanisms
	for _, mechanism := range mechanisms {
		var lifetime time.Duration
		r.fill(mechanism, row{"connections.max.reauth.ms", into(&lifetime, within(0, longest))})
		config.MaxSession[mechanism] = lifetime
		switch mechanism {
		case login.Plain:
			config.Passwords = r.passwords()
		case login.OAuthBearer:
			config.Tokens = r.tokens()
		}
	}
	return config
}

// options returns the options of a mechanism's login module, if any. ok is false if they are invalid.
func (r saslReader) options(mechanism string) (options map[string]string, ok bool) {
	text := r.text(mechanism, jaasSetting)
	if strings.TrimSpace(text) == "" {
		return r.fileOptions(mechanism)
	}
	entry, err := jaas.Parse(text)
	if err == nil && !strings.HasPrefix(entry.Module, kafkaModules) {
		err = errors.New("firn does not load Java classes: use one of Kafka's own login modules, with its full name")
	}
	if err != nil {
		r.reject(mechanism, jaasSetting, "%w", err)
	}
	return entry.Options, err == nil
}

// entry returns an example JAAS setting for a mechanism, for error messages.
func (r saslReader) entry(mechanism, options string) string {
	module := "scram.ScramLoginModule"
	if mechanism == login.Plain {
		module = "plain.PlainLoginModule"
	}
	return fmt.Sprintf("%s%s.%s=org.apache.kafka.common.security.%s required %s;", listenerPrefix(r.listener),
		strings.ToLower(mechanism), jaasSetting, module, options)
}

// passwords returns the passwords of the PLAIN users.
func (r saslReader) passwords() map[string]login.Secret {
	passwords := map[string]login.Secret{}
	options, ok := r.options(login.Plain)
	for name, password := range options {
		if user, found := strings.CutPrefix(name, "user_"); found && user != "" && password != "" {
			passwords[user] = login.Secret(password)
		}
	}
	if ok && len(passwords) == 0 {
		r.reject(login.Plain, jaasSetting, "listener %s offers PLAIN but has no users for it%s: set %s", r.listener,
			r.reader.loginHint, r.entry(login.Plain, `user_NAME="PASSWORD"`))
	}
	return passwords
}

// client returns the credentials with which this node authenticates to other nodes on this listener, or nil if they are
// invalid. setting names the setting that selects the mechanism. own, if not nil, is the configuration of the node's
// own listener of that name; client also stores the credentials in own.Node.
func (r saslReader) client(setting string, own *login.Config) *login.Client {
	mechanism := strings.ToUpper(r.text("", setting))
	if !slices.Contains([]string{login.ScramSHA512, login.ScramSHA256, login.Plain}, mechanism) ||
		own != nil && !slices.Contains(own.Mechanisms, mechanism) {
		r.reject("", setting, "nodes authenticate to each other on %s: it must be SCRAM-SHA-512, SCRAM-SHA-256 or PLAIN, "+
			"and be listed in %s", r.listener, mechanismsSetting)
		return nil
	}
	options, ok := r.options(mechanism)
	client := &login.Client{Mechanism: mechanism, User: options["username"], Password: login.Secret(options["password"])}
	if ok && (client.User == "" || client.Password == "") {
		ok = false
		r.reject(mechanism, jaasSetting, "this node has no credentials to authenticate to other nodes%s: set %s",
			r.reader.loginHint,
			r.entry(mechanism, `username="NAME" password="PASSWORD"`))
	}
	if !ok {
		return nil
	}
	if own != nil {
		own.Node = client
	}
	return client
}
