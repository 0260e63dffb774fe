package gcs

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/remote"
)

func parseError(e *remote.ResponseError, header http.Header, body []byte) {
	var parsed struct {
		Error struct {
			Message string
			Errors  []struct{ Reason string }
		}
	}
	if json.Unmarshal(body, &parsed) != nil { // the error body of a download is plain text
		parsed.Error.Message = fmt.Sprintf("%.500s", body)
	}
	if len(parsed.Error.Errors) > 0 {
		e.Code = strings.ReplaceAll(parsed.Error.Errors[0].Reason, " ", "")
	}
	e.Message, e.Renew = parsed.Error.Message, e.Status == http.StatusUnauthorized
	says := func(status int, text string) bool { return e.Status == status && strings.Contains(e.Message, text) }
	switch {
	case says(http.StatusNotFound, "No such object"):
		e.Kind = objectstore.ErrNotFound
	case says(http.StatusNotFound, "bucket does not exist"):
		e.Kind = nil
	case says(http.StatusBadRequest, "CRC32C"), // the bytes have changed in transit
		e.Status == http.StatusConflict, e.Status == http.StatusGone, e.Code == "rateLimitExceeded":
		e.Kind = objectstore.ErrUnavailable
	case e.Code == "retentionPolicyNotMet", e.Code == "objectUnderActiveHold", says(http.StatusForbidden, " hold "):
		e.Kind = objectstore.ErrLocked
		e.Message += " (release the hold or remove the retention policy, or wait until the retention ends)"
	case strings.Contains(header.Get("Www-Authenticate"), "insufficient_scope"),
		says(http.StatusForbidden, "scope(s)"), says(http.StatusForbidden, "authentication scopes"),
		says(http.StatusForbidden, "Insufficient Permission"):
		e.Code = codeScope
	}
}

// codeScope stands for the several responses to a token whose OAuth scope does not allow the request.
const codeScope = "insufficientScope"

// limitsOneKey reports whether the message of a 429 response refers to the rate limit of a single object. Only the
// message distinguishes that limit from the bucket's.
func limitsOneKey(message string) bool {
	return strings.Contains(message, "object mutation") || strings.Contains(message, "change requests to the object")
}

func (b *bucket) Explain(err error, rights string) error {
	switch response := remote.ResponseOf(err); {
	case objectstore.StatusOf(err) == remote.StatusCredentials:
		return fmt.Errorf("%w; use %s", err, credentialSources)
	case response.Status == http.StatusNotFound && !errors.Is(err, objectstore.ErrNotFound) && b.Foreign:
		return fmt.Errorf("%w; correct the bucket's name in the store's URL", err)
	case response.Status == http.StatusNotFound && !errors.Is(err, objectstore.ErrNotFound):
		return fmt.Errorf("%w; create the bucket (gcloud storage buckets create gs://%s), or correct the store's URL", err,
			b.name)
	case strings.Contains(response.Message, "KMS"):
		return fmt.Errorf("%w; check kms_key in the store's URL, and that Cloud Storage's service agent may use it", err)
	case errors.Is(err, objectstore.ErrDenied) && !storeurl.IsGoogle(b.endpoint):
		return fmt.Errorf("%w; tokens are sent only to https://*.googleapis.com: use such an endpoint, and HTTPS_PROXY "+
			"for a proxy", err)
	case response.Code == codeScope:
		return fmt.Errorf("%w; the token's access scope forbids this whatever its roles, and the default scope of a VM or "+
			"GKE node is read-only: give the machine the scope cloud-platform or storage-rw, or use workload identity", err)
	case response.Renew, errors.Is(err, objectstore.ErrDenied):
		return fmt.Errorf("%w; check the credentials (%s), and that they are allowed to %s (roles/storage.objectUser "+
			"or objectViewer)", err, credentialSources, rights)
	case response.Status == http.StatusBadRequest:
		return fmt.Errorf("%w; check the URL's parameters, and use a bucket that is neither zonal nor Requester Pays", err)
	}
	return err
}
