package login

import (
	"crypto/tls"
	"net/url"
	"time"
)

// The supported SASL mechanisms, as named in SaslHandshake.
const (
	Plain       = "PLAIN"
	ScramSHA256 = "SCRAM-SHA-256"
	ScramSHA512 = "SCRAM-SHA-512"
	OAuthBearer = "OAUTHBEARER"
)

// Config holds the SASL settings of one listener. Field comments give the setting and any default in parentheses.
type Config struct {
	// Mechanisms are the SASL mechanisms that the listener offers (sasl.enabled.mechanisms).
	Mechanisms []string
	// Passwords are the passwords for PLAIN, by user (user_NAME in sasl.jaas.config).
	Passwords map[string]Secret
	// Tokens configures the validation of OAUTHBEARER tokens; nil if that mechanism is not enabled.
	Tokens *TokenConfig
	// MaxSession is the maximum session lifetime, by mechanism (connections.max.reauth.ms); 0 is no limit.
	MaxSession map[string]time.Duration
	// MaxFrameBytes limits the size of a request during authentication (sasl.server.max.receive.size, 512 KiB).
	MaxFrameBytes int32
	// FailureDelay is the delay before a failure is reported (connection.failed.authentication.delay.ms, 100 ms).
	FailureDelay time.Duration
	// Node holds the credentials with which this node authenticates to this listener on other nodes. It is nil if the node
	// does not log in there.
	Node *Client
	// OfControllers is true for the controller listener, which accepts Node's credentials even before any metadata is
	// available.
	OfControllers bool
}

// TokenConfig configures the validation of bearer tokens. The setting names in its field comments omit the prefix
// "sasl.oauthbearer.".
type TokenConfig struct {
	// KeySet is the https, http or file URL of the issuer's public keys (jwks.endpoint.url).
	KeySet *url.URL
	// TLS configures connections to KeySet (ssl.* options in sasl.jaas.config); nil uses the system's trust store.
	TLS *tls.Config `json:"-"`
	// Refresh is the time between two fetches of the keys (jwks.endpoint.refresh.ms, 1 h).
	Refresh time.Duration
	// Backoff is the delay after a failed key fetch. It doubles with each further failure, up to MaxBackoff
	// (jwks.endpoint.retry.backoff.*, 100 ms and 10 s).
	Backoff, MaxBackoff time.Duration
	// Audiences lists the accepted audiences (expected.audience). An empty list accepts any.
	Audiences []string
	// Issuer is the required iss claim (expected.issuer). If it is empty, any issuer is accepted.
	Issuer string
	// ClockSkew is the tolerated difference between the issuer's clock and this node's (clock.skew.seconds, 30 s).
	ClockSkew time.Duration
	// SubjectClaim is the JWT claim that holds the user name (sub.claim.name, "sub" by default).
	SubjectClaim string
}

// Secret is a password that is redacted when printed, logged or marshaled as text.
type Secret string

// String hides the password.
func (Secret) String() string { return "[hidden]" }

// GoString hides the password.
func (s Secret) GoString() string { return s.String() }

// MarshalText hides the password.
func (s Secret) MarshalText() ([]byte, error) { return []byte(s.String()), nil }
