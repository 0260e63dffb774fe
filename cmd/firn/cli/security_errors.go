package cli

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn/internal/security/clientconfig"
)

// explainSecurityError explains a TLS, SASL or security protocol failure. It returns nil for other errors.
func explainSecurityError(cfg *clientconfig.Config, where string, err error) error {
	if errors.Is(err, clientconfig.ErrNoToken) {
		return err
	}
	if advice := certificateAdvice(err); advice != "" {
		return fmt.Errorf("TLS handshake with the broker at %s failed: %w; %s", where, err, advice)
	}
	if cfg.Login != nil {
		if rejected := rejectedLogin(cfg.Login, where, err); rejected != nil {
			return rejected
		}
	}
	if advice := protocolAdvice(cfg, err); advice != "" {
		return fmt.Errorf("cannot connect to a broker at %s: it closed the connection; %s", where, advice)
	}
	return nil
}

func rejectedLogin(login *clientconfig.Login, where string, err error) error {
	mechanism := login.Mechanism.Name()
	switch failed := errors.Is(err, kerr.SaslAuthenticationFailed); {
	case errors.Is(err, kerr.UnsupportedSaslMechanism):
		return deniedError{fmt.Errorf("the broker at %s does not support %s: set sasl.mechanism to one of its "+
			"sasl.enabled.mechanisms", where, mechanism)}
	case errors.Is(err, kerr.IllegalSaslState):
		return fmt.Errorf("the broker at %s does not use SASL on this port: set security.protocol to SSL or PLAINTEXT, or "+
			"use the port of its SASL listener", where)
	case login.User == "" && failed:
		return deniedError{fmt.Errorf("the broker at %s rejected the token: check its issuer, audience and expiry; the "+
			"broker's log has the reason", where)}
	case failed:
		return deniedError{fmt.Errorf("the broker at %s failed to authenticate %q: check the name and the password, and "+
			"that the user has credentials for %s", where, login.User, mechanism)}
	}
	return nil
}

// certificateAdvice returns advice for a rejected server or client certificate, or "".
func certificateAdvice(err error) string {
	var alert *net.OpError
	switch {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "set ssl.truststore.location to the certificate of its CA in --command-config FILE"
	case errors.As(err, new(x509.HostnameError)):
		return "connect with a host name from its certificate, or add this name to the subject alternative names"
	case errors.As(err, new(x509.CertificateInvalidError)):
		return "check this machine's clock, and renew the node's certificate"
	case errors.As(err, &alert) && alert.Op == "remote error" && strings.Contains(alert.Error(), "certificate"):
		return "it requires a valid client certificate from a CA that it trusts: set ssl.keystore.location"
	}
	return ""
}

// protocolAdvice returns advice if the broker closed the connection, as it does for a wrong security protocol. Only
// kgo's error text shows how far the handshake got.
func protocolAdvice(cfg *clientconfig.Config, err error) string {
	const set = "use --command-config FILE with security.protocol="
	text := err.Error()
	hungUp := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) ||
		errors.As(err, new(tls.RecordHeaderError)) || strings.Contains(text, "tls alert")
	switch greeted := strings.Contains(text, "is SASL missing"); {
	case !hungUp:
		return ""
	case greeted && cfg.Login == nil && cfg.TLS != nil:
		return "it seems to require authentication: " + set + "SASL_SSL"
	case greeted && cfg.Login == nil:
		return "it seems to require authentication: " + set + "SASL_PLAINTEXT"
	case cfg.TLS == nil:
		return "if it requires TLS, " + set + "SSL or SASL_SSL; otherwise check -b HOST:PORT"
	case strings.Contains(text, "dial"):
		return "it does not seem to use TLS on this port: " + set + "PLAINTEXT or SASL_PLAINTEXT"
	}
	return "it may require a client certificate (ssl.keystore.location) or SASL (SASL_SSL); its log has the reason"
}

// deniedError is an authentication or authorization failure. It has the exit status ExitDenied, and ErrorLine adds no
// advice for a Kafka error code to it.
type deniedError struct{ error }

// Denied gives an error the exit status ExitDenied.
func Denied(err error) error { return deniedError{err} }

// securityAdvice returns advice for authentication and authorization errors, or "".
func securityAdvice(code *kerr.Error) string {
	const ask = "an ACL is missing: the broker's log names the operation, and `firn acl add USER %s` allows it"
	switch code.Code {
	case kerr.TopicAuthorizationFailed.Code:
		return fmt.Sprintf(ask, "--topic NAME --operation …")
	case kerr.GroupAuthorizationFailed.Code:
		return fmt.Sprintf(ask, "--group NAME --operation …")
	case kerr.ClusterAuthorizationFailed.Code:
		return fmt.Sprintf(ask, "--cluster --operation …") + "; a producer only needs --producer --topic NAME"
	case kerr.TransactionalIDAuthorizationFailed.Code:
		return fmt.Sprintf(ask, "--transactional-id ID --operation …")
	case kerr.SaslAuthenticationFailed.Code:
		return "the user was deleted, or its password or token is no longer valid"
	case kerr.SecurityDisabled.Code:
		return "ACLs require authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer on every node"
	}
	return ""
}
