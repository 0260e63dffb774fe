package clientconfig

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/firnlog/firn/internal/security/jaas"
)

// Login holds a client's credentials, for both SASL and HTTP.
type Login struct {
	// Mechanism authenticates to brokers.
	Mechanism sasl.Mechanism
	// Authorization returns the value of the HTTP Authorization header.
	Authorization func(ctx context.Context) (string, error)
	// User is the PLAIN or SCRAM user name. It is empty for OAUTHBEARER.
	User string
}

// login builds the SASL credentials. If neither sasl.jaas.config nor sasl.password is set, it reads the KafkaClient
// section of jaasFile, if that names a file.
func (p clientProperties) login(jaasFile string) (*Login, error) {
	var entry jaas.Entry
	if text := p["sasl.jaas.config"]; text != "" {
		var err error
		if entry, err = jaas.Parse(text); err != nil {
			return nil, fmt.Errorf("sasl.jaas.config: %w", err)
		}
	} else if jaasFile != "" && p["sasl.password"] == "" {
		file, err := jaas.ReadFile(jaasFile)
		if err != nil && !strings.EqualFold(p["sasl.mechanism"], "OAUTHBEARER") { // OAUTHBEARER works without a JAAS file
			return nil, fmt.Errorf("KAFKA_OPTS: %w", err)
		}
		entry = jaas.For(file["KafkaClient"], p["sasl.mechanism"])
	}
	user := cmp.Or(p["sasl.username"], entry.Options["username"])
	password := cmp.Or(p["sasl.password"], entry.Options["password"])
	login := &Login{User: user, Authorization: func(context.Context) (string, error) {
		return "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password)), nil
	}}
	switch strings.ToUpper(p["sasl.mechanism"]) {
	case "PLAIN":
		login.Mechanism = plain.Auth{User: user, Pass: password}.AsMechanism()
	case "SCRAM-SHA-256":
		login.Mechanism = scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
	case "SCRAM-SHA-512":
		login.Mechanism = scram.Auth{User: user, Pass: password}.AsSha512Mechanism()
	case "OAUTHBEARER":
		return p.tokenLogin(entry.Options)
	default:
		return nil, fmt.Errorf("sasl.mechanism is %q: set it to PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER",
			p.keyword("sasl.mechanism"))
	}
	if user == "" || password == "" {
		return nil, fmt.Errorf("%s requires a user name and a password: set username and password in sasl.jaas.config, or "+
			"sasl.username and sasl.password", login.Mechanism.Name())
	}
	return login, nil
}

// tokenLogin builds an OAUTHBEARER login. options are the options of the JAAS entry.
func (p clientProperties) tokenLogin(options clientProperties) (*Login, error) {
	source, err := newTokenSource(p, options)
	if err != nil {
		return nil, err
	}
	extensions := map[string]string{}
	for name, value := range options {
		if name, found := strings.CutPrefix(name, "extension_"); found {
			extensions[name] = value
		}
	}
	for pair := range strings.SplitSeq(p["sasl.oauthbearer.extensions"], ",") {
		if name, value, found := strings.Cut(strings.TrimSpace(pair), "="); found {
			extensions[name] = value
		}
	}
	return &Login{
		Mechanism: oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
			token, err := source.token(ctx)
			return oauth.Auth{Token: token, Extensions: extensions}, err
		}),
		Authorization: func(ctx context.Context) (string, error) {
			token, err := source.token(ctx)
			return "Bearer " + token, err
		},
	}, nil
}
