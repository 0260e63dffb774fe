package source

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/keystore"
)

const (
	// dialTimeout limits one connection attempt. It is long enough for a distant broker, and leaves time to try another
	// broker.
	dialTimeout = 3 * time.Second
	// handshakeTimeout covers TLS, a token request and SASL.
	handshakeTimeout = 10 * time.Second
	// oldestFetch is the lowest Fetch version that a source must support, the first with both leader epochs and zstd.
	oldestFetch = 10
)

// Open connects to a broker of the source. The caller closes the connection.
func (c *Client) Open(ctx context.Context, broker kafka.BrokerID) (*Line, error) {
	cfg, err := c.options.load(c.link)
	if err != nil {
		return nil, err
	}
	if broker == AnyBroker {
		return c.openAny(ctx, cfg)
	}
	address, known := c.brokersUnder(cfg)[broker]
	if !known {
		line, err := c.openAny(ctx, cfg)
		if err != nil {
			return nil, err
		}
		c.release(line)
		if address, known = c.brokersUnder(cfg)[broker]; !known {
			return nil, fmt.Errorf("broker %d of the source is not running: %w", broker, kafka.LeaderNotAvailable)
		}
	}
	return c.connect(ctx, cfg, broker, address)
}

// openAny connects to the first reachable address among the bootstrap servers and the known brokers. Each call starts
// after the last address tried, so that the client does not get stuck on a broker that is dead or has stale metadata.
func (c *Client) openAny(ctx context.Context, cfg config) (*Line, error) {
	var advertised []string
	for _, address := range c.brokersUnder(cfg) {
		if !slices.Contains(cfg.bootstrap, address) {
			advertised = append(advertised, address)
		}
	}
	slices.Sort(advertised)
	addresses, first := slices.Concat(cfg.bootstrap, advertised), int(c.next.Load())
	var failure error
	for i := range addresses {
		at := (first + i) % len(addresses)
		c.next.Store(int32(at + 1))
		line, err := c.connect(ctx, cfg, AnyBroker, addresses[at])
		if err == nil {
			return line, nil
		}
		if failure == nil || permanent(err) {
			failure = err
		}
		if ctx.Err() != nil || errors.Is(err, ErrAuthentication) {
			break
		}
	}
	return nil, failure
}

func (c *Client) connect(ctx context.Context, cfg config, broker kafka.BrokerID, address string) (*Line, error) {
	dialing, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	socket, err := c.options.Network.Dial(dialing, address)
	if err != nil {
		return nil, fmt.Errorf("connect to the source at %s: %w", address, err)
	}
	line := &Line{
		client: c, broker: broker, address: address, bootstrap: cfg.bootstrap, socket: socket, stream: socket,
		opened: time.Now(),
	}
	if err := line.handshake(ctx, cfg); err != nil {
		line.Close()
		return nil, err
	}
	return line, nil
}

func (l *Line) handshake(ctx context.Context, cfg config) error {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	if cfg.TLS != nil {
		host, _, _ := net.SplitHostPort(l.address)
		secured := tls.Client(l.socket, keystore.ForHost(cfg.TLS, host))
		if err := secured.HandshakeContext(ctx); err != nil {
			return fmt.Errorf("TLS handshake with %s: %w", l.address, err)
		}
		l.stream = secured
	}
	versions, err := call[*kmsg.ApiVersionsResponse](ctx, l, kmsg.NewPtrApiVersionsRequest(), 0)
	if err != nil {
		return l.suggest(ctx, err, cfg.TLS == nil, "TLS")
	}
	if err := errorOf(versions.ErrorCode); err != nil {
		return fmt.Errorf("ApiVersions to %s: %w", l.address, err)
	}
	l.versions = map[int16]kmsg.ApiVersionsResponseApiKey{}
	for _, api := range versions.ApiKeys {
		l.versions[api.ApiKey] = api
	}
	if l.Version(kmsg.Fetch.Int16()) < oldestFetch || l.Version(kmsg.Metadata.Int16()) < 0 {
		return fmt.Errorf("%w: %s must be a broker of Kafka 2.4 or later", ErrUnsupported, l.address)
	}
	if cfg.Login != nil {
		if err := l.authenticate(ctx, cfg.Login.Mechanism); err != nil {
			return err
		}
	}
	_, err = l.metadata(ctx, []string{})
	return l.suggest(ctx, err, cfg.Login == nil, "SASL")
}

// suggest adds a hint to a handshake error that the listener may require protocol (TLS or SASL). It does so only if
// missing is true, meaning that the link is not configured for that protocol.
func (l *Line) suggest(ctx context.Context, err error, missing bool, protocol string) error {
	if err == nil || !missing || ctx.Err() != nil || permanent(err) {
		return err
	}
	return fmt.Errorf("%w; if the listener requires %s, set security.protocol in %s.properties in firn.link.config.dir "+
		"on every node", err, protocol, l.client.link.Name)
}

// authenticate performs the SASL exchange. Its errors omit the broker's error messages, which may quote the
// credentials.
func (l *Line) authenticate(ctx context.Context, mechanism sasl.Mechanism) error {
	offered, err := call[*kmsg.SASLHandshakeResponse](ctx, l, &kmsg.SASLHandshakeRequest{Mechanism: mechanism.Name()}, 1)
	if err != nil {
		return err
	}
	if offered.ErrorCode != 0 {
		return fmt.Errorf("%w: %s does not accept %s, and offers %.100q: check security.protocol and sasl.mechanism",
			ErrAuthentication, l.address, mechanism.Name(), strings.Join(offered.SupportedMechanisms, ","))
	}
	session, message, err := mechanism.Authenticate(ctx, l.address)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrAuthentication, err)
	}
	for done := false; !done; {
		response, err := call[*kmsg.SASLAuthenticateResponse](ctx, l,
			&kmsg.SASLAuthenticateRequest{SASLAuthBytes: message}, 2)
		if err != nil {
			return err
		}
		if err = errorOf(response.ErrorCode); err == nil {
			done, message, err = session.Challenge(response.SASLAuthBytes)
		}
		if err != nil {
			return fmt.Errorf("%w: %s at %s: check the credentials in the link's properties file", ErrAuthentication,
				mechanism.Name(), l.address)
		}
		if lifetime := min(response.SessionLifetimeMillis, (24 * time.Hour).Milliseconds()); lifetime > 0 {
			l.renewAt = l.opened.Add(time.Duration(lifetime) * time.Millisecond * 4 / 5)
		}
	}
	return nil
}

// verify checks that a Metadata response comes from the link's source cluster. It returns the brokers' addresses, and
// caches them in the client.
func (l *Line) verify(response *kmsg.MetadataResponse) (map[kafka.BrokerID]string, error) {
	c, id := l.client, textOf(response.ClusterID)
	if id == "" {
		return nil, fmt.Errorf("%w: %s reports no cluster id", ErrUnsupported, l.address)
	}
	if id == c.options.Self() {
		return nil, fmt.Errorf("%s: %w", l.address, ErrSelf)
	}
	brokers := map[kafka.BrokerID]string{}
	for _, broker := range response.Brokers {
		brokers[kafka.BrokerID(broker.NodeID)] = net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port)))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.clusterID = cmp.Or(c.clusterID, id); id != c.clusterID {
		return nil, fmt.Errorf("%s: %w: its id is %.64q, not %q", l.address, ErrOtherCluster, id, c.clusterID)
	}
	if len(brokers) == 0 { // such a broker lists no topics either, which must not be mistaken for their deletion
		return nil, fmt.Errorf("%s has no metadata yet: %w", l.address, kafka.LeaderNotAvailable)
	}
	c.brokers, c.bootstrap = brokers, l.bootstrap
	return brokers, nil
}

// brokersUnder returns the cached broker addresses, or nil if they were discovered through bootstrap servers that
// differ from cfg's.
func (c *Client) brokersUnder(cfg config) map[kafka.BrokerID]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Equal(c.bootstrap, cfg.bootstrap) {
		return nil
	}
	return c.brokers
}
