package catalog

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/firnlog/firn/table/catalog/catalogtest"
)

func TestTokenAndHeadersAreSent(t *testing.T) {
	s := newSite(t)
	t.Setenv("LAKE_TOKEN", "hunter2")
	var failed atomic.Bool
	s.on(func(w http.ResponseWriter, r *http.Request) bool {
		if r.Header.Get("Authorization") != "Bearer hunter2" || r.Header.Get("X-Realm") != "eu" {
			t.Errorf("%s: %v", r.URL, r.Header)
		}
		if failed.Swap(true) {
			return false
		}
		w.WriteHeader(http.StatusServiceUnavailable) // a read is repeated
		return true
	})
	must(appendOnce(t.Context(), s.open("token=${env:LAKE_TOKEN}", "header.X-Realm=eu", "config.providers=env",
		"config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider"), "a"))
}

func TestOAuth2TokensAreRenewed(t *testing.T) {
	s := newSite(t)
	var issued, valid, rejected atomic.Int32
	server := s.serve(func(w http.ResponseWriter, r *http.Request) {
		r.ParseForm()
		if r.PostForm.Encode() != "client_id=firn&client_secret=a%3Ab&grant_type=client_credentials&scope=all" ||
			r.Header.Get("X-Key") != "" {
			t.Errorf("token request: %v %v", r.PostForm, r.Header)
		}
		catalogtest.Respond(w, 200, map[string]any{"access_token": fmt.Sprint(issued.Add(1)), "expires_in": 3600})
	})
	valid.Store(1)
	s.on(func(w http.ResponseWriter, r *http.Request) bool {
		if r.Header.Get("Authorization") == fmt.Sprint("Bearer ", valid.Load()) {
			return false
		}
		rejected.Add(1)
		w.WriteHeader(http.StatusUnauthorized)
		return true
	})
	handle := s.open("credential=firn:a:b", "scope=all", "oauth2-server-uri="+server, "header.X-Key=k")
	expect := func(step string, tokens, rejections int32, succeeds bool) {
		if _, err := handle.Load(t.Context()); issued.Load() != tokens || rejected.Load() != rejections || (err == nil) != succeeds {
			t.Errorf("%s: %d tokens, %d rejections, %v", step, issued.Load(), rejected.Load(), err)
		}
	}
	expect("reused", 1, 0, true)
	tokens := handle.Catalog.(*rest).client.tokens
	if tokens.renewAt.After(time.Now().Add(55 * time.Minute)) {
		t.Errorf("a token for an hour is renewed at %v", tokens.renewAt)
	}
	tokens.renewAt = tokens.renewAt.Add(-time.Hour)
	valid.Store(2)
	expect("about to expire", 2, 0, true)
	valid.Store(3)
	expect("revoked", 3, 1, true)
	valid.Store(0)
	expect("never accepted", 4, 3, false)
}

// signatureOf computes a request's signature as AWS documents it.
func signatureOf(r *http.Request, body []byte, secret, scope, signed string) string {
	mac := func(key []byte, text string) []byte {
		h := hmac.New(sha256.New, key)
		h.Write([]byte(text))
		return h.Sum(nil)
	}
	r.Header.Set("Host", r.Host)
	canonical := r.Method + "\n" + strings.ReplaceAll(r.URL.EscapedPath(), "%", "%25") + "\n" + r.URL.RawQuery + "\n"
	for name := range strings.SplitSeq(signed, ";") {
		canonical += name + ":" + r.Header.Get(name) + "\n"
	}
	canonical += fmt.Sprintf("\n%s\n%x", signed, sha256.Sum256(body))
	key := []byte("AWS4" + secret)
	for part := range strings.SplitSeq(scope, "/") {
		key = mac(key, part)
	}
	return fmt.Sprintf("%x", mac(key, fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", r.Header.Get("X-Amz-Date"), scope, sha256.Sum256([]byte(canonical)))))
}

func TestSigV4(t *testing.T) {
	s := newSite(t)
	s.on(func(_ http.ResponseWriter, r *http.Request) bool {
		body := must(io.ReadAll(r.Body))
		r.Body = io.NopCloser(strings.NewReader(string(body)))
		var scope, signed, signature string
		fmt.Sscanf(strings.ReplaceAll(r.Header.Get("Authorization"), ",", ""),
			"AWS4-HMAC-SHA256 Credential=ENVIRONMENT/%s SignedHeaders=%s Signature=%s", &scope, &signed, &signature)
		if !strings.HasSuffix(scope, "/eu-west-1/s3tables/aws4_request") || signature != signatureOf(r, body, "hunter2", scope, signed) {
			t.Errorf("%s %s: %s", r.Method, r.URL, r.Header.Get("Authorization"))
		}
		return false
	})
	handle := s.open("rest.sigv4-enabled=true", "rest.signing-name=s3tables", "rest.signing-region=eu-west-1",
		"warehouse=arn:aws:s3tables:eu-west-1:1:bucket/lake")
	if table := must(appendOnce(t.Context(), handle, "a")); !handle.SelfMaintained || len(table.Properties) != 0 {
		t.Errorf("self-maintained: %v, properties: %v", handle.SelfMaintained, table.Properties)
	}
}

func TestErrorsSayWhatToDoAndHaveNoSecrets(t *testing.T) {
	s := newSite(t)
	s.on(func(w http.ResponseWriter, r *http.Request) bool {
		r.ParseForm()
		switch {
		case r.Form.Get("warehouse") == "moved":
			http.Redirect(w, r, s.url+"/elsewhere", http.StatusTemporaryRedirect)
		case r.Form.Get("warehouse") == "html":
			io.WriteString(w, "<html>")
		default:
			catalogtest.Respond(w, 401, fmt.Sprint("rejected ", r.Header.Get("Authorization"), r.Header.Get("X-Api-Key"), r.PostForm))
		}
		return true
	})
	host := strings.TrimPrefix(s.url, "http://")
	for _, test := range []struct{ catalog, table, want string }{
		{"thrift://" + host, "a.b", "Hive catalogs are not supported"},
		{"jdbc:postgresql://" + host + "/db?password=hunter2", "a.b", "JDBC catalogs are not supported"},
		{"glue", "a.b", "native Glue catalogs"},
		{s.properties("type=hadoop"), "a.b", "Hadoop catalogs"},
		{s.properties("catalog-impl=org.apache.iceberg.nessie.NessieCatalog"), "a.b", "native Nessie catalogs"},
		{s.properties("catalog-impl=com.example.Own"), "a.b", "only REST"},
		{s.properties("uri="), "a.b", "has no uri"},
		{s.properties("rest.auth.type=basic"), "a.b", "rest.auth.type is not supported"},
		{s.properties("rest.auth.type=google"), "a.b", "only to https://*.googleapis.com"},
		{s.properties("rest.auth.type=oauth2token=hunter2"), "a.b", "rest.auth.type is not supported"},
		{s.properties("type=resttoken: hunter2"), "a.b", "type is not supported"},
		{s.properties("uri=" + s.url + "/apitoken=hunter2"), "a.b", "uri contains a secret"},
		{s.properties("warehouse=lakecredential=firn:hunter2"), "a.b", "its own line"},
		{s.properties("s3.region=eus3.secret-access-key=hunter2"), "a.b", "its own line"},
		{s.properties("rest.sigv4-enabled=true"), "a.b", "rest.signing-region"},
		{s.properties("rest.signing-name=glue"), "a.B", "use --table a.b"},
		{"http://me:hunter2@" + host, "a.b", "no credentials"},
		{"http://me:hunter2/@" + host, "a.b", "not a valid"},
		{s.url + "?token=hunter2", "a.b", "no credentials"},
		{"token=hunter2", "a.b", "or a properties file"},
		{s.url, "flights", "NAMESPACE.TABLE"},
		{s.url + "?warehouse=moved", "a.b", "307"},
		{s.url + "?warehouse=html", "a.b", "unusable response"},
		{s.properties("token=hunter2"), "a.b", "rejected Bearer ***"},
		{s.properties("token=hunter2\\nx"), "a.b", "line break"},
		{s.properties("header.X-Api-Key=hunter2"), "a.b", "check token"},
		{s.properties("credential=firn:hunter2"), "a.b", "check credential"},
	} {
		_, err := s.tryOpen(Options{Catalog: test.catalog, Table: test.table})
		if err == nil || !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("got %v, want %q", err, test.want)
		}
	}
}

// inProcess is a transport that serves all hosts with one handler, without the network.
type inProcess http.HandlerFunc

func (handle inProcess) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	handle(w, r)
	return w.Result(), nil
}

func TestTokenOfGoogleDoesNotFollowAnOverriddenURI(t *testing.T) {
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", t.TempDir()) // excludes the default chain
	own := config{"uri": "https://biglake.googleapis.com", "rest.auth.type": "google"}
	r := &rest{client: must(newClient(t.Context(), own))}
	r.client.tokens.token = "topsecret" // as after a fetch
	r.client.http.Transport = inProcess(func(w http.ResponseWriter, request *http.Request) {
		if request.URL.Host == "other.example" && request.Header.Get("Authorization") != "" {
			t.Error("Google's token was sent to other.example")
		}
		fmt.Fprint(w, `{"overrides":{"uri":"https://other.example"}}`)
	})
	if r.configure(t.Context(), own) == nil {
		_ = r.client.get(t.Context(), "/v1/namespaces", new(any))
	}
}
