package admin

import (
	"context"
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/login"
)

func (e everyone) PasswordTicket(ctx context.Context, remote, name, password string) (login.Ticket, error) {
	principal, err := e.CheckPassword(ctx, remote, name, password)
	return login.Ticket{Principal: principal, Holds: func() bool { return true }}, err
}

func (everyone) TokenTicket(_ context.Context, _, token string) (login.Ticket, error) {
	return login.Ticket{Principal: "User:" + token, Expires: time.Now().Add(time.Hour), Holds: func() bool { return true }}, nil
}

// page is the console in a browser. Its server has a route /api/v1/me, which keeps its last caller.
type page struct {
	t      *testing.T
	server *Server
	caller *call.Caller
	cookie *http.Cookie
	change func(*http.Request)
}

func newPage(t *testing.T, a Access) *page {
	p := &page{t: t, change: func(*http.Request) {}}
	p.server, _ = serverWith(a)
	me := call.JSON(func(_ *http.Request, c *call.Caller) (string, error) { p.caller = c; return c.Who.Principal, nil })
	p.server.options.Routes = []call.Route{{Pattern: "GET /api/v1/me", Handler: me}, {Pattern: "POST /api/v1/me", Handler: me}}
	return p
}

func (p *page) expect(route, body string, status int, words string) {
	p.t.Helper()
	method, path, _ := strings.Cut(route, " ")
	request := httptest.NewRequest(method, "http://localhost/api/v1"+path, strings.NewReader(body))
	request.RemoteAddr = "127.0.0.1:5000"
	request.Header.Set(view.HeaderConsole, "1")
	if p.cookie != nil {
		request.AddCookie(p.cookie)
	}
	p.change(request)
	got := httptest.NewRecorder()
	p.server.guard(p.server.routes()).ServeHTTP(got, request)
	if got.Code != status || !strings.Contains(got.Body.String(), words) || got.Header().Get("WWW-Authenticate") != "" {
		p.t.Errorf("%s: %d %v %s, want %d and %q", route, got.Code, got.Header(), got.Body, status, words)
	}
	for _, cookie := range got.Result().Cookies() {
		p.cookie = cookie
		if cookie.MaxAge < 0 {
			p.cookie = nil
		}
	}
}

const alicesLogin = `{"name":"alice","password":"alice's"}`

func withSessions() Access { return Access{Logins: everyone{}, Closed: true} }

func TestASessionLastsFromLoginToLogout(t *testing.T) {
	p := newPage(t, withSessions())
	p.expect("GET /session", "", 200, `"needs_login":true,"no_login":""`)
	p.expect("GET /me", "", 401, "authentication required")
	p.expect("POST /session", `{"name":"alice","password":"guess"}`, 401, "authentication failed")
	p.expect("POST /session", `{"password":7}`, 400, "a login is")
	p.expect("POST /session", alicesLogin, 200, `"principal":"User:alice","by":"session"`)
	kept := p.cookie
	if !kept.HttpOnly || kept.SameSite != http.SameSiteStrictMode || kept.Path != "/" || kept.Domain != "" || len(kept.Value) != 43 {
		t.Errorf("the cookie: %v", kept)
	}
	p.expect("POST /me", "", 200, "User:alice")
	if err := p.caller.Valid(); err != nil {
		t.Error(err)
	}
	p.expect("DELETE /session", "", 200, `"needs_login":true`)
	if p.cookie != nil || p.caller.Valid() == nil {
		t.Error("the cookie, or a call that is under way, outlasts the logout")
	}
	p.cookie = kept
	p.expect("GET /me", "", 401, "ended")
	p.change = func(r *http.Request) { r.SetBasicAuth("bob", "bob's") }
	p.expect("GET /session", "", 200, `"principal":"User:bob","by":"basic"`)
}

func TestASessionEndsAfterTwelveHoursOrWithItsToken(t *testing.T) {
	for body, lasts := range map[string]time.Duration{alicesLogin: 12 * time.Hour, `{"token":"alice"}`: time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			p := newPage(t, withSessions())
			p.expect("POST /session", body, 200, "User:alice")
			time.Sleep(lasts - time.Second)
			p.expect("GET /me", "", 200, "User:alice")
			time.Sleep(time.Second)
			p.expect("GET /me", "", 401, "ended")
		})
	}
}

func TestALoginFromAnotherMachineNeedsTLS(t *testing.T) {
	p := newPage(t, withSessions())
	p.change = func(r *http.Request) { r.RemoteAddr = "192.0.2.1:5000" }
	p.expect("GET /session", "", 200, "requires TLS")
	p.expect("POST /session", alicesLogin, 409, "requires TLS")
	p.change = func(r *http.Request) { r.RemoteAddr, r.TLS = "192.0.2.1:5000", &tls.ConnectionState{} }
	p.expect("POST /session", alicesLogin, 200, "User:alice")
}

func TestASessionIsOfNoUseToOtherSites(t *testing.T) {
	p := newPage(t, withSessions())
	p.expect("POST /session", alicesLogin, 200, "User:alice")
	p.change = func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "same-site") } // another port of this machine
	for _, route := range []string{"POST /me", "POST /session", "DELETE /session"} {
		p.expect(route, alicesLogin, 403, "cross-origin")
	}
	p.change = func(r *http.Request) { r.Host = "elsewhere.example" }
	p.expect("GET /me", "", 403, "not a known host name")
}

func TestAnOpenListenerWithoutLoginsOnlyReads(t *testing.T) {
	p := newPage(t, Access{ReadOnly: true})
	p.expect("GET /session", "", 200, "firn.http.write=true")
	p.expect("POST /me", "", 403, "firn.http.write=true")
	p.expect("GET /me", "", 200, "User:ANONYMOUS")
	if action := p.caller.ChangeSome(0, 0); action.Allowed || !strings.Contains(action.Why, "firn.http.write") {
		t.Errorf("a change is offered: %+v", action)
	}
}

func TestTheCookieIsSecureExceptOnPlainLoopback(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*http.Request)
		secure bool
	}{
		"localhost":         {func(*http.Request) {}, false},
		"127.0.0.1":         {func(r *http.Request) { r.Host = "127.0.0.1:9644" }, false},
		"TLS":               {func(r *http.Request) { r.TLS = &tls.ConnectionState{} }, true},
		"a proxy's address": {func(r *http.Request) { r.Host = "192.0.2.1" }, true},
		"a proxy with TLS": {func(r *http.Request) {
			if r.Method != http.MethodGet {
				r.Header.Set("Origin", "https://localhost")
			}
		}, true},
	} {
		p := newPage(t, withSessions())
		p.change = c.change
		p.expect("POST /session", alicesLogin, 200, "User:alice")
		if p.cookie.Secure != c.secure || strings.HasPrefix(p.cookie.Name, "__Host-") != c.secure {
			t.Errorf("%s: %v", name, p.cookie)
		}
		p.expect("GET /me", "", 200, "User:alice")
	}
}
