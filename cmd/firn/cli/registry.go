package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/internal/httpaddr"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/security/clientconfig"
)

// ErrNoRegistry means that no schema registry URL is configured, and no broker advertises one.
var ErrNoRegistry = errors.New("no broker advertises a schema registry: use --registry URL, or set " +
	"firn.registry.listener on the nodes")

// RegistryFlag locates the schema registry: from --registry, the client properties, or the brokers.
type RegistryFlag struct {
	URL     string
	brokers *BrokerFlag
}

// AddRegistryFlag adds --registry, -b and --command-config to a command.
func AddRegistryFlag(cmd *cobra.Command) *RegistryFlag {
	flag := &RegistryFlag{brokers: AddBrokerFlag(cmd)}
	cmd.Flags().StringVar(&flag.URL, "registry", "",
		"`URL` of the schema registry (default: the client property schema.registry.url, or the cluster's own)")
	return flag
}

// Named reports whether --registry or the client properties specify a registry URL.
func (f *RegistryFlag) Named() bool {
	_, properties, _ := f.load() // Open reports the error
	return f.URL != "" || properties.URL != ""
}

func (f *RegistryFlag) load() (*clientconfig.Config, clientconfig.Registry, error) {
	cfg, err := f.brokers.config.load()
	if err != nil {
		return nil, clientconfig.Registry{}, err
	}
	properties, err := cfg.Registry()
	if err != nil {
		err = UsageError(f.brokers.command, fmt.Errorf("client properties: %w", err))
	}
	if p := f.brokers.config.active(); p != nil && p.replacedBy != "" {
		properties.URL = cmp.Or(properties.URL, p.written["schema.registry.url"])
	}
	return cfg, properties, err
}

// Open returns a client for the schema registry. If no URL is configured, it asks the brokers for one, and connects to
// them first if session is nil. A configured URL never receives the credentials or the client certificate that are
// meant for the brokers.
func (f *RegistryFlag) Open(ctx context.Context, session *Session) (*schema.Client, error) {
	cfg, properties, err := f.load()
	if err != nil {
		return nil, err
	}
	if properties, err = f.brokers.config.registryProperties(properties, f.URL); err != nil {
		return nil, UsageError(f.brokers.command, fmt.Errorf("client properties: %w", err))
	}
	config := schema.Config{UserInfo: properties.UserInfo}
	access := schema.Access{
		TLS: properties.TLS, Advise: registryAdvice,
		LoginAdvice: "check basic.auth.user.info=NAME:PASSWORD or bearer.auth.token in --command-config FILE",
	}
	if properties.Token != "" {
		access.Authorization = func(context.Context) (string, error) { return "Bearer " + properties.Token, nil }
	}
	if list := cmp.Or(f.URL, properties.URL); list != "" {
		if err := addRegistryURLs(&config, list); err != nil {
			return nil, UsageError(f.brokers.command, err)
		}
		return schema.NewClient(network.TCP(), config, access), nil
	}
	if session == nil {
		if session, err = f.brokers.Connect(ctx); err != nil {
			return nil, fmt.Errorf("find the cluster's schema registry (or use --registry URL): %w", err)
		}
		defer session.Close()
	}
	found, err := findRegistries(session)
	if err != nil {
		return nil, err
	}
	for _, other := range found {
		if other.TLS == found[0].TLS && other.ServerName == found[0].ServerName {
			config.URLs = append(config.URLs, other.client(cfg).Address)
		}
	}
	return schema.NewClient(network.TCP(), config, found[0].registryAccess(cfg, properties, access)), nil
}

// addRegistryURLs parses a comma-separated list of URLs into config. Its error does not quote them, since they may
// contain a password.
func addRegistryURLs(config *schema.Config, list string) error {
	for text := range strings.SplitSeq(strings.Trim(list, ", "), ",") {
		if text = strings.TrimSpace(text); !strings.Contains(text, "://") {
			text = "http://" + text
		}
		u, err := url.Parse(text)
		if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || strings.ContainsAny(text, "?#") {
			return errors.New("--registry and schema.registry.url take URLs such as http://registry:8081")
		}
		if password, found := u.User.Password(); found {
			config.UserInfo = u.User.Username() + ":" + password
		}
		u.User = nil
		config.URLs = append(config.URLs, u.String())
	}
	return nil
}

func registryAdvice(err error) string {
	if errors.As(err, new(tls.RecordHeaderError)) {
		return "it does not use TLS: use http://"
	}
	return strings.ReplaceAll(certificateAdvice(err), " ssl.", " schema.registry.ssl.")
}

// registryAccess configures access to the cluster's built-in registry. It reuses the TLS settings and credentials for
// the brokers, unless the client properties have separate ones for the registry. It sends the brokers' credentials
// without TLS only if the properties ask for that with SASL_INHERIT.
func (l *foundListener) registryAccess(cfg *clientconfig.Config, own clientconfig.Registry, access schema.Access,
) schema.Access {
	access.Cluster = l.cluster
	if l.TLS {
		access.TLS = cmp.Or(own.TLS, cfg.TLS, &tls.Config{MinVersion: tls.VersionTLS12}).Clone()
		access.TLS.ServerName = l.ServerName
	}
	access.Advise = func(err error) string {
		return cmp.Or(registryAdvice(err), "a broker advertises this address: if it is wrong, use --registry URL or set "+
			"firn.registry.advertised.listener on the nodes")
	}
	switch {
	case cfg.Login == nil || own.UserInfo != "" || own.Token != "":
	case own.Inherit || !l.client(cfg).Anonymous:
		access.Authorization = cfg.Login.Authorization
	default:
		access.LoginAdvice = "to send your password or token without TLS, set " +
			"basic.auth.credentials.source=SASL_INHERIT in --command-config FILE"
	}
	return access
}

// findRegistries returns the schema registry listeners of up to three brokers, so that a command can fail over if one
// of them restarts.
func findRegistries(session *Session) (found []foundListener, err error) {
	const enough = 3
	var problem, failure error
	seen := map[string]bool{}
	for _, broker := range append(session.SeedBrokers(), session.DiscoveredBrokers()...) {
		ctx, cancel := context.WithTimeout(session.Ctx, discoveryTimeout)
		response, err := httpaddr.RegistryRequest().RequestWith(ctx, broker)
		cancel()
		if err != nil && len(found) > 0 {
			break // one address is already known, so do not risk another timeout to find a spare
		}
		if err != nil {
			failure = fmt.Errorf("find the cluster's schema registry (or use --registry URL): %w", err)
			continue
		}
		switch place, _ := httpaddr.RegistryPlaceFrom(response); {
		case place.Problem != "":
			problem = fmt.Errorf("the broker is reachable, but %s; use --registry URL to give another address", place.Problem)
		case place.Address == "":
			problem = cmp.Or(problem, ErrNoRegistry)
		case !seen[place.Address]:
			seen[place.Address] = true
			found = append(found, foundListener{Place: place, cluster: response.ClusterID})
		}
		if len(found) > 0 && len(found) >= min(enough, len(response.Brokers)) {
			break
		}
	}
	if len(found) == 0 {
		return nil, cmp.Or(context.Cause(session.Ctx), problem, failure, ErrNoRegistry)
	}
	return found, nil
}
