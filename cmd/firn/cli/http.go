package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/httpapi"
	"github.com/firnlog/firn/internal/security/clientconfig"
)

const defaultHTTP = "127.0.0.1:9644"

// HTTPFlag locates and calls firn's HTTP API. The address comes from --http, the client properties or discovery through
// explicitly configured brokers, in that order, and defaults to this machine. An HTTPFlag is not safe for concurrent
// use until its first request has returned.
type HTTPFlag struct {
	Address string
	given   bool
	config  *configFlag
	brokers *BrokerFlag    // nil disables discovery through the brokers
	found   *foundListener // nil until discovery has run
	missed  error          // why discovery failed
}

// AddHTTPFlag adds --http, -b and --command-config to a command that can use the HTTP API of any node in the cluster.
func AddHTTPFlag(cmd *cobra.Command) *HTTPFlag {
	flag := AddNodeFlag(cmd)
	flag.brokers = AddBrokerFlag(cmd)
	cmd.Flags().Lookup("http").Usage += "; with -b, it is discovered from the brokers"
	return flag
}

// AddNodeFlag adds --http and --command-config to a command that uses the HTTP API of one specific node. The address is
// not discovered through the brokers.
func AddNodeFlag(cmd *cobra.Command) *HTTPFlag {
	flag := &HTTPFlag{Address: defaultHTTP, config: addConfigFlag(cmd)}
	cmd.Flags().Var(flag, "http", "address of firn's HTTP listener, HOST:PORT, with or without http:// or https://")
	return flag
}

// Set implements pflag.Value.
func (f *HTTPFlag) Set(address string) error {
	f.Address, f.given = address, true
	if !IsURL(address) {
		address = "http://" + address
	}
	if _, err := url.Parse(address); err != nil {
		return errors.New("use HOST:PORT, with an IPv6 address in brackets")
	}
	return nil
}

// String implements pflag.Value.
func (f *HTTPFlag) String() string { return f.Address }

// Type implements pflag.Value.
func (f *HTTPFlag) Type() string { return "string" }

// Named reports whether --http or the client properties specify the HTTP listener's address.
func (f *HTTPFlag) Named() bool {
	cfg, err := f.config.load()
	return f.given || err == nil && cfg.HTTP != ""
}

// Find discovers the HTTP listener through the session's brokers, unless an address is configured. It returns an error
// if it finds none, because the default address could belong to another cluster.
func (f *HTTPFlag) Find(client *Session) error {
	if _, err := f.config.load(); err != nil || f.Named() {
		return err
	}
	if f.found == nil {
		found, err := findListener(client)
		f.found, f.missed = &found, err
	}
	return f.missed
}

// locate discovers the listener if brokers are configured but no HTTP address is. Finding none is an error only with
// -b or a profile. Otherwise the default address is used, because it may be a tunnel to the cluster.
func (f *HTTPFlag) locate(ctx context.Context) error {
	if f.brokers == nil || f.Named() {
		return nil
	}
	if f.found == nil && f.brokers.named() {
		client, err := f.brokers.Connect(ctx)
		if err != nil {
			return err
		}
		defer client.Close()
		_ = f.Find(client) // the error is kept in f.missed
	}
	if len(f.brokers.Addresses) > 0 || f.config.active() != nil {
		return f.missed
	}
	return nil
}

// Get sends a GET request and decodes the response.
func (f *HTTPFlag) Get(ctx context.Context, path string, into any) error {
	return f.use(ctx, func(c httpapi.Client) error { return c.Ask(ctx, http.MethodGet, path, nil, into) })
}

// Delete sends a DELETE request and decodes the response.
func (f *HTTPFlag) Delete(ctx context.Context, path string, into any) error {
	return f.use(ctx, func(c httpapi.Client) error { return c.Ask(ctx, http.MethodDelete, path, nil, into) })
}

// Send posts a JSON document and decodes the response.
func (f *HTTPFlag) Send(ctx context.Context, path string, document, into any) error {
	return f.use(ctx, func(c httpapi.Client) error { return c.Ask(ctx, http.MethodPost, path, document, into) })
}

// Upload posts a file, and waits for the response without a timeout.
func (f *HTTPFlag) Upload(ctx context.Context, path string, file []byte, into any) error {
	return f.use(ctx, func(c httpapi.Client) error { return c.Upload(ctx, path, file, into) })
}

// Post sends a POST request without a body and decodes the response.
func (f *HTTPFlag) Post(ctx context.Context, path string, into any) error {
	return f.Send(ctx, path, nil, into)
}

// Ready returns an error unless the node is serving clients.
func (f *HTTPFlag) Ready(ctx context.Context) error {
	return f.use(ctx, func(c httpapi.Client) error { return c.Ready(ctx) })
}

// InSync is like Ready, but also requires that the node has caught up since it started.
func (f *HTTPFlag) InSync(ctx context.Context) error {
	return f.use(ctx, func(c httpapi.Client) error { return c.InSync(ctx) })
}

// use builds an HTTP API client from the flags and the client properties, and passes it to call.
func (f *HTTPFlag) use(ctx context.Context, call func(httpapi.Client) error) error {
	cfg, err := f.config.load()
	if err != nil {
		return err
	}
	if err := f.locate(ctx); err != nil {
		return err
	}
	switch {
	case f.given:
		cfg = f.config.httpConfig(cfg, f.Address)
	case f.brokers == nil && cfg.HTTP == "" && f.config.active() != nil:
		return errors.New("the profile has no http.url: use --http HOST:PORT, or --profile none for this machine's node")
	default:
		cfg = f.config.httpConfig(cfg, cfg.HTTP)
	}
	client := httpapi.Client{Address: f.Address, TLS: cfg.TLS}
	switch {
	case f.given:
		client.Local = onLoopback(f.Address)
	case cfg.HTTP != "":
		client.Address, client.Local = cfg.HTTP, onLoopback(cfg.HTTP)
	case f.missed != nil:
		client.Cluster = f.found.cluster
	case f.found != nil:
		client = f.found.client(cfg)
	case f.brokers != nil && !f.brokers.named(): // the credentials are meant for this machine's node
		client.Local = onLoopback(f.Address)
	}
	if cfg.Login != nil {
		client.Authorization = cfg.Login.Authorization
	}
	err = call(client)
	if f.missed != nil && errors.Is(err, httpapi.ErrNotThere) {
		return f.missed
	}
	if advice := certificateAdvice(err); advice != "" && !errors.Is(err, clientconfig.ErrNoToken) {
		return fmt.Errorf("%w; %s", err, advice)
	}
	return err
}
