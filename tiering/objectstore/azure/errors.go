package azure

import (
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/remote"
)

const (
	codeNoContainer    = "ContainerNotFound"
	codeAuthentication = "AuthenticationFailed"
)

func parseError(e *remote.ResponseError, header http.Header, body []byte) {
	var parsed struct{ Code, Message, AuthenticationErrorDetail string }
	_ = xml.Unmarshal(body, &parsed) // a HEAD response has no body; its error code is in the header
	e.Code, e.Message = cmp.Or(header.Get("X-Ms-Error-Code"), parsed.Code), parsed.Message
	if parsed.AuthenticationErrorDetail != "" {
		// remote.Client keeps only the first line of a message, so put the detail there.
		summary, _, _ := strings.Cut(e.Message, "\n")
		e.Message = summary + " " + parsed.AuthenticationErrorDetail
	}
	e.Renew = e.Status == http.StatusUnauthorized || e.Code == codeAuthentication
	switch e.Code {
	case "BlobNotFound":
		e.Kind, e.Message = objectstore.ErrNotFound, "the blob does not exist"
	case codeNoContainer:
		e.Kind = nil
	case "Crc64Mismatch": // the bytes have changed in transit
		e.Kind = objectstore.ErrUnavailable
	case "BlobArchived", "BlobBeingRehydrated":
		e.Kind, e.Message = objectstore.ErrArchived, "the blob is in the Archive tier: rehydrate it (az storage blob "+
			"set-tier), and remove the lifecycle rule that archived it"
	case "BlobImmutableDueToPolicy", "BlobImmutableDueToLegalHold":
		e.Kind, e.Message = objectstore.ErrLocked, "the blob is immutable: clear its legal hold or immutability policy, "+
			"or wait until its retention ends"
	case "LeaseIdMissing":
		e.Kind, e.Message = objectstore.ErrLocked, "the blob has a lease: break it (az storage blob lease break)"
	}
}

func (c *container) Explain(err error, rights string) error {
	response := remote.ResponseOf(err)
	err = c.NoteSkew(err, response.Code == codeAuthentication, c.Traits().Place)
	missingHost, _ := errors.AsType[*net.DNSError](err)
	if host := os.Getenv("AZURE_AUTHORITY_HOST"); host != "" && c.authority != "" &&
		strings.TrimSuffix(host, "/")+"/" != c.authority &&
		(response.Renew || objectstore.StatusOf(err) == remote.StatusCredentials) {
		err = fmt.Errorf("%w; AZURE_AUTHORITY_HOST is %q, but this account's cloud uses %s", err, host, c.authority)
	}
	switch {
	case objectstore.StatusOf(err) == remote.StatusCredentials:
		return fmt.Errorf("%w; use %s", err, credentialSources)
	case response.Code == codeNoContainer && c.Foreign:
		return fmt.Errorf("%w; correct the container's name or the account in the store's URL", err)
	case response.Code == codeNoContainer:
		return fmt.Errorf("%w; create the container (az storage container create --account-name %s --name %s), or "+
			"correct the store's URL", err, c.account, c.name)
	case response.Renew:
		return fmt.Errorf("%w; check that the credentials (%s) belong to the account %s and have not expired", err,
			credentialSources, c.account)
	case errors.Is(err, objectstore.ErrDenied):
		return fmt.Errorf("%w; check the credentials (%s), that they are allowed to %s (role Storage Blob Data "+
			"Contributor or Reader), and the account's firewall", err, credentialSources, rights)
	case missingHost != nil && missingHost.IsNotFound:
		return fmt.Errorf("%w; check account= in the store's URL", err)
	case response.Status == http.StatusBadRequest:
		return fmt.Errorf("%w; check the URL's parameters, and use a general-purpose v2 or premium block blob account "+
			"that supports API version %s (Azurite: --skipApiVersionCheck)", err, apiVersion)
	}
	return err
}
