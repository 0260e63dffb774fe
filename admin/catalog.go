package admin

import (
	"context"
	"net/http"
	"strings"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/broker/auth/login"
)

// CatalogLogins issue and check the tokens with which query engines use the Iceberg catalog.
type CatalogLogins interface {
	IssueCatalogToken(ctx context.Context, remote, name, password string) (string, error)
	CatalogTicket(ctx context.Context, remote, token string) (login.Ticket, error)
}

// exchangeGrant is the OAuth2 grant type with which Iceberg's Java client renews a token. If the request is rejected,
// the client retries it with the password.
const exchangeGrant = "urn:ietf:params:oauth:grant-type:token-exchange"

// issueToken implements OAuth2's client credentials flow (RFC 6749, section 4.4).
func (s *Server) issueToken(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	reject := func(status int, code, description string) {
		s.write(w, status, map[string]string{"error": code, "error_description": description})
	}
	r.Body = http.MaxBytesReader(w, r.Body, maxLoginBytes)
	malformed := r.ParseForm() != nil // discard the parse error, which may quote the password
	name, password, basic := r.BasicAuth()
	if !basic {
		name, password = r.PostForm.Get("client_id"), r.PostForm.Get("client_secret")
	}
	switch a, grant := &s.options.Access, r.PostForm.Get("grant_type"); {
	case !a.NeedsLogin() || a.Catalog == nil:
		reject(http.StatusBadRequest, "invalid_request", s.noLogin(r)+"; connect without a credential")
	case malformed || grant == "":
		reject(http.StatusBadRequest, "invalid_request", "send a form with grant_type, client_id and client_secret")
	case grant != "client_credentials" && (grant != exchangeGrant || !basic):
		reject(http.StatusBadRequest, "unsupported_grant_type", "a token requires the password: use client_credentials")
	case name == "":
		reject(http.StatusUnauthorized, "invalid_client", "the credential must be USER:PASSWORD")
	default:
		var token string
		err := s.checkConnection(r)
		if err == nil {
			token, err = a.Catalog.IssueCatalogToken(r.Context(), r.RemoteAddr, name, password)
			err = rejectedLogin(err, rejectedPassword)
		}
		if err != nil {
			reject(http.StatusUnauthorized, "invalid_client", err.Error())
			return
		}
		s.write(w, http.StatusOK, map[string]any{ //nolint:gosec // names of the protocol
			"access_token": token, "token_type": "bearer", "expires_in": int(login.CatalogTokenLifetime.Seconds()),
			"issued_token_type": "urn:ietf:params:oauth:token-type:access_token",
		})
	}
}

// bearerTicket verifies a bearer token. Iceberg catalog tokens are accepted only for the catalog's GET routes, because
// query engines pass these tokens around.
func (s *Server) bearerTicket(r *http.Request, token string) (login.Ticket, error) {
	a := &s.options.Access
	if a.Catalog != nil && strings.HasPrefix(token, login.CatalogTokenPrefix) &&
		strings.HasPrefix(r.Pattern, "GET "+call.IcebergPath+"/") {
		ticket, err := a.Catalog.CatalogTicket(r.Context(), r.RemoteAddr, token)
		return ticket, rejectedLogin(err, "authentication failed: the token is invalid or has expired; request a new one")
	}
	ticket, err := a.Logins.TokenTicket(r.Context(), r.RemoteAddr, token)
	return ticket, rejectedLogin(err, rejectedToken)
}

// reject writes an error response: in Iceberg's format for the catalog's paths, and otherwise like fail.
func (s *Server) reject(w http.ResponseWriter, r *http.Request, status int, err error) {
	if s.options.Service == nil && strings.HasPrefix(r.URL.Path, call.IcebergPath+"/") {
		call.WriteIcebergError(w, status, "", err)
		return
	}
	s.fail(w, status, err)
}
