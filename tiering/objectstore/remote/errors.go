package remote

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"strconv"
	"strings"

	"github.com/firnlog/firn/tiering/objectstore"
)

// KindWithoutResponse classifies a request that got no response. Network and credential failures are temporary, as when
// a metadata service restarts. A certificate error is permanent.
func KindWithoutResponse(err error) (status string, kind error) {
	var unknownAuthority x509.UnknownAuthorityError
	var hostname x509.HostnameError
	var verification *tls.CertificateVerificationError
	if errors.As(err, &unknownAuthority) || errors.As(err, &hostname) || errors.As(err, &verification) {
		return "certificate", nil
	}
	if isCredentialsError(err) {
		return StatusCredentials, objectstore.ErrUnavailable
	}
	return "network", objectstore.ErrUnavailable
}

// StatusCredentials is the status of a request that was not sent because credentials could not be obtained or applied.
const StatusCredentials = "credentials"

func isCredentialsError(err error) bool {
	var failure *credentialError
	return errors.As(err, &failure)
}

// StatusText returns the Status of an error response, such as "404 NoSuchKey".
func StatusText(status int, code string) string {
	if status == 0 {
		return code
	}
	return strconv.Itoa(status) + " " + cmp.Or(code, StatusName(status))
}

// StatusName returns an HTTP status in the form of an error code, such as BadGateway.
func StatusName(status int) string { return strings.ReplaceAll(http.StatusText(status), " ", "") }

// Classify reports whether err was detected on the client side: a checksum mismatch, an invalid key, a stall, a done
// context or an unreadable body. If so, it fills in result accordingly.
func Classify(ctx context.Context, result *objectstore.Error, err error) bool {
	switch {
	case errors.Is(err, objectstore.ErrChecksum):
		result.Kind, result.Status = objectstore.ErrChecksum, objectstore.ErrChecksum.Error()
	case errors.Is(err, objectstore.ErrInvalidKey):
		result.Kind, result.Status = objectstore.ErrInvalidKey, objectstore.ErrInvalidKey.Error()
	case errors.Is(err, errStalled), errors.Is(context.Cause(ctx), errStalled):
		result.Kind, result.Status, result.Err = objectstore.ErrUnavailable, "stalled", errStalled
	case ctx.Err() != nil:
		result.Status, result.Err = "cancelled", ctx.Err()
	case isBodyError(err):
		result.Status = "body"
	default:
		return false
	}
	return true
}
