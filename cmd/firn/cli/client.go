package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/security/clientconfig"
	"github.com/firnlog/firn/internal/security/keystore"
)

const (
	defaultBroker = "127.0.0.1:9092"
	defaultPort   = "9092"

	// dialTimeout limits a connection attempt, and pingTimeout the wait for the cluster's first response, so that a
	// command with a wrong address does not appear to hang.
	dialTimeout = 5 * time.Second
	pingTimeout = 10 * time.Second

	// retryTimeout is how long a request is retried. It is longer than a failover takes with the default
	// broker.session.timeout.ms.
	retryTimeout = 20 * time.Second

	// metadataMaxAge is how often a client refreshes its metadata. A lost host closes no connections, so requests to it
	// wait until they time out, one after the other, or until a refresh shows that the cluster has fenced its broker.
	metadataMaxAge = 5 * time.Second

	// unreachableTimeout is how long a connected command tolerates an unreachable cluster. It outlasts a broker
	// restart.
	unreachableTimeout = 30 * time.Second

	// authFailureTimeout is how long a connected command tolerates SASL failures, which gives a new user's credentials
	// time to reach all brokers. It applies even if BrokerFlag.UnreachableTimeout is 0.
	authFailureTimeout = 5 * time.Second

	// InterruptGrace is how long an interrupted command waits for its outstanding requests.
	InterruptGrace = 5 * time.Second
)

// BrokerFlag resolves the bootstrap brokers from -b, the client properties or the environment, in that order. The
// default is 127.0.0.1:9092.
type BrokerFlag struct {
	command            *cobra.Command
	config             *configFlag
	Addresses          []string
	UnreachableTimeout time.Duration // how long the cluster may be unreachable; 0 waits forever
}

// AddBrokerFlag adds -b and --command-config to a command, or returns the existing flag.
func AddBrokerFlag(cmd *cobra.Command) *BrokerFlag {
	config := addConfigFlag(cmd)
	if config.brokers != nil {
		return config.brokers
	}
	flag := &BrokerFlag{command: cmd, config: config, UnreachableTimeout: unreachableTimeout}
	config.brokers = flag
	cmd.Flags().StringSliceVarP(&flag.Addresses, "brokers", "b", nil,
		"bootstrap brokers as HOST:PORT,… (default $FIRN_BROKERS, $KAFKA_BROKERS or "+defaultBroker+")")
	return flag
}

// Seeds returns the bootstrap brokers as HOST:PORT, adding the default port where it is missing.
func (f *BrokerFlag) Seeds() ([]string, error) {
	cfg, err := f.config.load()
	if err != nil {
		return nil, err
	}
	addresses := f.Addresses
	if len(addresses) == 0 {
		addresses = strings.Split(cmp.Or(brokersWithoutFlag(cfg), defaultBroker), ",")
	}
	seeds := make([]string, 0, len(addresses))
	for _, address := range addresses {
		seed, err := withPort(strings.TrimSpace(address))
		if err != nil {
			return nil, UsageError(f.command, err)
		}
		seeds = append(seeds, seed)
	}
	return seeds, nil
}

func brokersWithoutFlag(cfg *clientconfig.Config) string {
	return cmp.Or(cfg.Brokers, os.Getenv("FIRN_BROKERS"), os.Getenv("KAFKA_BROKERS"))
}

// named reports whether bootstrap brokers were configured explicitly.
func (f *BrokerFlag) named() bool {
	cfg, err := f.config.load()
	return len(f.Addresses) > 0 || err == nil && brokersWithoutFlag(cfg) != ""
}

func withPort(address string) (string, error) {
	if address == "" {
		return "", errors.New("empty broker address: use -b HOST:PORT")
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		// Only a missing port is acceptable. A host that contains colons must then be an IPv6 address.
		host, port = strings.Trim(address, "[]"), defaultPort
		if strings.Contains(host, ":") && net.ParseIP(host) == nil {
			return "", fmt.Errorf("%q is not an address: use -b HOST:PORT", address)
		}
		if last := strings.LastIndexByte(host, ':'); address[0] != '[' && net.ParseIP(host[:max(last, 0)]) != nil &&
			len(host)-last > len(":999") && isPort(host[last+1:]) {
			return "", fmt.Errorf("%q is ambiguous: use -b '[%s]:%s' or -b '[%s]'", address, host[:last],
				host[last+1:], host)
		}
	}
	if !isPort(port) {
		return "", fmt.Errorf("%q has no port between 1 and 65535: use -b HOST:PORT", address)
	}
	if host == "" {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port), nil
}

func isPort(text string) bool {
	port, err := strconv.ParseUint(text, 10, 16)
	return err == nil && port > 0
}

// Session is a Kafka client that has reached the cluster at least once.
type Session struct {
	*kgo.Client
	Admin *kadm.Client
	Login *clientconfig.Login // nil without SASL
	// Ctx is cancelled when the command ends, when the session is closed, or when the cluster has been unreachable or has
	// rejected the login for too long. context.Cause returns the reason.
	Ctx    context.Context
	Cancel context.CancelCauseFunc

	ends *loopbackEnds
}

// Close closes the client without flushing it. A group member leaves its group, even while it is blocking a
// rebalance.
func (s *Session) Close() {
	s.Cancel(nil)
	s.Client.CloseAllowingRebalance()
}

// Within returns a session with the same client, whose context ends after a timeout. End it with Cancel, not Close.
func (s *Session) Within(timeout time.Duration) *Session {
	ctx, cancel := context.WithTimeout(s.Ctx, timeout)
	limited := *s
	limited.Ctx, limited.Cancel = ctx, func(error) { cancel() }
	return &limited
}

// Connect creates a client and waits for one broker's response, so that a wrong address fails at once and clearly.
func (f *BrokerFlag) Connect(ctx context.Context, options ...kgo.Opt) (*Session, error) {
	seeds, err := f.Seeds()
	if err != nil {
		return nil, err
	}
	cfg, err := f.config.load()
	if err != nil {
		return nil, err
	}
	f.config.active().announce()
	ctx, cancel := context.WithCancelCause(ctx)
	ends := &loopbackEnds{}
	options = append([]kgo.Opt{
		kgo.SeedBrokers(seeds...),
		kgo.ClientID(cmp.Or(cfg.ClientID, "firn")),
		kgo.Dialer(dialer(ctx, cfg.TLS)),
		kgo.SoftwareNameAndVersion(Software()),
		kgo.RetryTimeout(retryTimeout),
		kgo.MetadataMinAge(250 * time.Millisecond), // with kgo's default, a new topic could appear missing for 5 s
		kgo.MetadataMaxAge(metadataMaxAge),
		kgo.WithHooks(&reachability{config: cfg, cancel: cancel, giveUpAfter: f.UnreachableTimeout}, ends),
		kgo.DisableClientMetrics(),
	}, options...)
	if cfg.Login != nil {
		options = append(options, kgo.SASL(cfg.Login.Mechanism))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		cancel(nil)
		return nil, err
	}
	s := &Session{Client: client, Admin: kadm.NewClient(client), Login: cfg.Login, Ctx: ctx, Cancel: cancel, ends: ends}
	if err := s.ping(cfg, seeds); err != nil {
		defer s.Close()
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		return nil, unreachable(cfg, seeds, err)
	}
	return s, nil
}

// DialFunc opens a connection to a broker.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

type dialKey struct{}

// WithDial returns a context whose commands reach brokers through dial, such as over the network of a test in fake
// time.
func WithDial(ctx context.Context, dial DialFunc) context.Context {
	return context.WithValue(ctx, dialKey{}, dial)
}

// dialer returns a dial function for broker connections, which uses TLS unless config is nil.
func dialer(ctx context.Context, config *tls.Config) DialFunc {
	if dial, ok := ctx.Value(dialKey{}).(DialFunc); ok {
		return dial
	}
	plain := &net.Dialer{Timeout: dialTimeout}
	if config == nil {
		return plain.DialContext
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		host, _, _ := net.SplitHostPort(address) // DialContext reports a malformed address
		return (&tls.Dialer{NetDialer: plain, Config: keystore.ForHost(config, host)}).DialContext(ctx, network, address)
	}
}

// ConnectBeyond is like Connect, but for a command that must finish work after an interrupt. Once release is called,
// cancelling ctx no longer ends the session.
func (f *BrokerFlag) ConnectBeyond(ctx context.Context, options ...kgo.Opt) (
	client *Session, release func() bool, err error,
) {
	lasting, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	release = context.AfterFunc(ctx, func() { cancel(context.Cause(ctx)) })
	if client, err = f.Connect(lasting, options...); err != nil {
		release()
		cancel(nil)
		return nil, nil, err
	}
	return client, release, nil
}

// AfterInterruptGrace calls giveUp when InterruptGrace has passed since the interrupt, unless stop is called first.
func AfterInterruptGrace(interrupt context.Context, giveUp func()) (stop func()) {
	impatient := time.AfterFunc(InterruptGrace, giveUp)
	impatient.Stop()
	unwatch := context.AfterFunc(interrupt, func() { impatient.Reset(InterruptGrace) })
	return func() {
		unwatch()
		impatient.Stop()
	}
}

// Software returns the client software name and version for ApiVersions requests.
func Software() (name, version string) { return "firn", softwareVersion() }

// softwareVersion returns firn's version, with the characters that KIP-511 does not allow replaced by hyphens.
func softwareVersion() string {
	return strings.Trim(strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '.' || r == '-' {
			return r
		}
		return '-'
	}, CurrentVersion().Version), ".-")
}

// unreachable turns a connection error into a one-line error with advice.
func unreachable(cfg *clientconfig.Config, seeds []string, err error) error {
	where := strings.Join(seeds, ", ")
	if rejected := explainSecurityError(cfg, where, err); rejected != nil {
		return rejected
	}
	var lookup *net.DNSError
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("cannot reach a broker at %s: connection refused; start `firn serve`, or use -b HOST:PORT",
			where)
	case errors.As(err, &lookup):
		return fmt.Errorf("cannot reach a broker at %s: the name %s does not resolve; check -b HOST:PORT",
			where, lookup.Name)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Errorf("no broker at %s responded in time; check -b HOST:PORT and the network", where)
	}
	return fmt.Errorf("cannot connect to a broker at %s: %w; check that this is the Kafka port (-b HOST:PORT)",
		where, err)
}

// reachability is a kgo hook that cancels a command when the cluster stays unreachable or keeps rejecting the login.
// Without it, kgo would retry fetches and idempotent produce requests forever.
type reachability struct {
	config      *clientconfig.Config
	cancel      context.CancelCauseFunc
	giveUpAfter time.Duration // how long the cluster may be unreachable; 0 means no limit

	mu             sync.Mutex // guards the fields below
	firstFailure   time.Time  // when connection attempts began to fail; zero after a success
	firstRejection time.Time  // when logins began to fail; zero after a success
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (r *reachability) OnBrokerConnect(meta kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err == nil || errors.Is(err, context.Canceled) {
		r.worked()
		return
	}
	patience, since := r.giveUpAfter, &r.firstFailure
	if errors.Is(err, kerr.SaslAuthenticationFailed) {
		patience, since = authFailureTimeout, &r.firstRejection
	}
	if r.failedFor(since, time.Now()) >= patience && patience > 0 {
		address := net.JoinHostPort(meta.Host, fmt.Sprint(meta.Port))
		r.cancel(fmt.Errorf("gave up after %v: %w", patience, unreachable(r.config, []string{address}, err)))
	}
}

// OnBrokerRead implements kgo.HookBrokerRead. A response from any broker resets the failure timers, unless it is part
// of the connection handshake.
func (r *reachability) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	api := kmsg.Key(key)
	// These requests succeed without a login, so they do not prove that the connection works.
	greeting := api == kmsg.ApiVersions || api == kmsg.SASLHandshake || api == kmsg.SASLAuthenticate
	if err == nil && !greeting {
		r.worked()
	}
}

func (r *reachability) worked() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.firstFailure, r.firstRejection = time.Time{}, time.Time{}
}

func (r *reachability) failedFor(first *time.Time, now time.Time) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if first.IsZero() {
		*first = now
	}
	return now.Sub(*first)
}

var (
	_ kgo.HookBrokerConnect = (*reachability)(nil)
	_ kgo.HookBrokerRead    = (*reachability)(nil)
)
