package login

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
)

// lastMessage has the right proof of SCRAM-SHA-256, for whatever is made of the server's nonce.
func lastMessage(t *testing.T, bare, challenge, password string, nonce func(string) string) string {
	t.Helper()
	const m = access.ScramSHA256
	fields := strings.Split(challenge, ",")
	salt, err := base64.StdEncoding.DecodeString(fields[1][2:])
	must(t, err)
	salted, err := pbkdf2.Key(sha256.New, password, salt, access.MinIterations, sha256.Size)
	must(t, err)
	proved, key := "c=biws,r="+nonce(fields[0][2:]), sign(m, salted, "Client Key")
	subtle.XORBytes(key, key, sign(m, digest(m, key), bare+","+challenge+","+proved))
	return proved + ",p=" + base64.StdEncoding.EncodeToString(key)
}

func same(nonce string) string { return nonce }

// SCRAM rejects a foreign nonce, and accepts a repeated one and extensions.
func TestNoncesAndExtensionsOfScram(t *testing.T) {
	alice := credentialsOf(t, "alice", "pw", access.ScramSHA256)
	for _, test := range []struct {
		name, extension string
		nonce           func(string) string
		code            int16
		counted         float64
	}{
		{"the nonce that was sent", "", same, 0, 0},
		{"a foreign nonce", "", func(string) string { return "mineother" }, loginFailed, 0},
		{"a nonce without its end", "", func(n string) string { return n[:len(n)-1] }, loginFailed, 0},
		{"a nonce without its start", "", func(n string) string { return n[1:] }, loginFailed, 0},
		{"the client's nonce twice", "", func(n string) string { return "mine" + n }, 0, 1},
		{"an extension", ",tokenauth=true", same, 0, 0},
	} {
		d, bare := newDoor(t, nil, byPassword(), alice...), "n=alice,r=mine"+test.extension
		s := d.knock(ScramSHA256)
		got := say(s, lastMessage(t, bare, string(say(s, "n,,"+bare).SASLAuthBytes), "pw", test.nonce))
		if got.ErrorCode != test.code || (s.conn.Principal() == "User:alice") != (test.code == 0) ||
			testutil.ToFloat64(d.metrics.repeatedNonces) != test.counted {
			t.Errorf("%s: code %d as %s", test.name, got.ErrorCode, s.conn.Principal())
		}
	}
}

// Nobody can authenticate as another user, and all failures look the same.
func TestAuthenticationFailuresLookAlike(t *testing.T) {
	d := newDoor(t, nil, byPassword(), credentialsOf(t, "alice", "pw", access.ScramSHA256)...)
	for mechanism, messages := range map[string][]string{
		Plain: {
			"admin\x00alice\x00plain-secret", "\x00alice\x00p", "\x00alice\x00plain-secre", "\x00alice\x00plain-secrets",
			"\x00nobody\x00plain-secret", "\x00nobody\x00", "\x00alice\x00plain-secret\x00", "\x00alice\x00pw", "",
		},
		ScramSHA256: {
			"n,a=admin,n=alice,r=x", "n,,m=ext,n=alice,r=x", "n,,n=alice,r=x,m=ext", "n,,n=a=2Xb,r=x", "n,,n=alice,r=",
			"p=tls-unique,,n=alice,r=x", "n,,n=,r=x", "n,,n=alice,r=" + strings.Repeat("x", maxScramMessage), "",
		},
	} {
		for _, message := range messages {
			s := d.knock(mechanism)
			got := say(s, message)
			if got.ErrorCode != loginFailed || *got.ErrorMessage != ErrRejected.Error() || len(got.SASLAuthBytes) > 0 || s.LoggedIn() {
				t.Errorf("%s %.40q: %+v", mechanism, message, got)
			}
		}
	}
	if got := say(d.knock(Plain), "alice\x00alice\x00plain-secret"); got.ErrorCode != 0 {
		t.Errorf("a user who acts for herself: %d", got.ErrorCode)
	}
}

// SCRAM does not reveal whether a user exists, and rejects m=.
func TestAnUnknownUserLooksLikeAKnownOne(t *testing.T) {
	alice, err := NewCredentials("alice", "pw", 5000, access.ScramSHA256)
	must(t, err)
	saltAt := func(user string) string { // of another node each time
		d := newDoor(t, nil, byPassword())
		d.has(alice...)
		s, bare := d.knock(ScramSHA256), "n="+user+",r=x"
		challenge := string(say(s, "n,,"+bare).SASLAuthBytes)
		if got := say(s, lastMessage(t, bare, challenge, "wrong", same)); got.ErrorCode != loginFailed {
			t.Errorf("%s: %d", user, got.ErrorCode)
		}
		_, rest, _ := strings.Cut(challenge, ",")
		return rest
	}
	if known, unknown := saltAt("alice"), saltAt("bob"); len(unknown) != len(known) || !strings.HasSuffix(unknown, "i=5000") ||
		unknown != saltAt("bob") || unknown == saltAt("carol") {
		t.Errorf("%s for a user, %s for none", known, unknown)
	}
}

func TestAPasswordThatIsChangedDuringALoginDoesNotPass(t *testing.T) {
	d := newDoor(t, nil, byPassword(), credentialsOf(t, "alice", "old", access.ScramSHA256)...)
	s := d.knock(ScramSHA256)
	challenge := string(say(s, "n,,n=alice,r=x").SASLAuthBytes)
	d.has(credentialsOf(t, "alice", "new", access.ScramSHA256)...)
	if got := say(s, lastMessage(t, "n=alice,r=x", challenge, "old", same)); got.ErrorCode != loginFailed {
		t.Errorf("code %d", got.ErrorCode)
	}
}

// SCRAM accepts names with , and =, and does not normalize passwords.
//
// A wrong mechanism gets the list of mechanisms, and a missing credential gets a reason.
func TestNamesPasswordsAndMechanisms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDoor(t, nil, byPassword())
		d.has(Merge(credentialsOf(t, "a,b", ",=%$'"), credentialsOf(t, "a=2C", "pä\u00adß", access.ScramSHA256))...)
		for client, want := range map[Client]kafka.Errno{
			{ScramSHA256, "a,b", ",=%$'"}:      0,
			{ScramSHA512, "a,b", ",=%$'"}:      0,
			{ScramSHA256, "a=2C", "pä\u00adß"}: 0,
			{ScramSHA256, "a=2C", "päß"}:       loginFailed,
			{ScramSHA512, "a=2C", "pä\u00adß"}: loginFailed,
			{Plain, "alice", "plain-secret"}:   0,
			{"GSSAPI", "alice", "x"}:           kafka.UnsupportedSASLMechanism,
		} {
			if _, principal, err := d.connect(client); kafka.CodeOf(err) != want || err == nil && principal != "User:"+client.User {
				t.Errorf("%v: %s, %v", client, principal, err)
			}
		}
	})
}

func TestNodesLogInWithoutMetadataAndDeletedUsersAreCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, other := Client{ScramSHA256, "node", "pw"}, Client{ScramSHA256, "other", "pw"}
		config, first := byPassword(), credentialsOf(t, "other", "pw", access.ScramSHA256)
		config.Node = &node
		if _, _, err := newDoor(t, nil, config).connect(node); err == nil {
			t.Error("a listener for clients takes a user who is not in the metadata")
		}
		config.OfControllers = true
		d := newDoor(t, nil, config, first...)
		ofNode, _, err := d.connect(node)
		must(t, err)
		ofOther, _, err := d.connect(other)
		must(t, err)
		isCut := func(conn net.Conn) bool {
			conn.SetReadDeadline(time.Now().Add(time.Minute))
			_, err := conn.Read(make([]byte, 1))
			return err == io.EOF
		}
		d.has()
		d.has(first...)
		if isCut(ofOther) {
			t.Error("a first user is cut when the metadata comes")
		}
		d.has()
		if !isCut(ofOther) || isCut(ofNode) {
			t.Error("the deleted user goes on, or the node does not")
		}
		if _, _, err := d.connect(other); err == nil {
			t.Error("a first user who was deleted logs in")
		}
	})
}

func TestPasswordsOverHTTP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDoor(t, nil, byPassword())
		expect := func(user, password string, want error, after time.Duration) {
			t.Helper()
			began := time.Now()
			principal, err := d.CheckPassword(t.Context(), "127.0.0.1:1", user, password)
			if !errors.Is(err, want) || (principal == "User:"+user) != (want == nil) || time.Since(began) != after {
				t.Errorf("%s: %q, %v after %v", user, principal, err, time.Since(began))
			}
		}
		d.has(credentialsOf(t, "bob", "old", access.ScramSHA512)...)
		expect("alice", "plain-secret", nil, 0)
		expect("bob", "old", nil, 0)
		release, err := d.checked.hashing.take(t.Context(), hashingTurn)
		must(t, err)
		expect("bob", "old", nil, 0) // without hashing
		release()
		expect("carol", "old", ErrRejected, failureDelay)
		expect("", "", ErrRejected, failureDelay)
		d.has(credentialsOf(t, "bob", "new", access.ScramSHA512)...)
		expect("bob", "old", ErrRejected, failureDelay)
		if _, err := d.TokenTicket(t.Context(), "", "token"); err != ErrRejected {
			t.Errorf("a token without OAUTHBEARER: %v", err)
		}
	})
}

func TestAConfigPrintsNoPassword(t *testing.T) {
	encoded, err := json.Marshal(byPassword())
	must(t, err)
	if text := fmt.Sprintf("%s %+v %#[2]v", encoded, byPassword()); strings.Contains(text, "plain-secret") {
		t.Error(text)
	}
}

func TestAdmittingARequestDoesNotAllocate(t *testing.T) {
	s, now := newDoor(t, nil, byPassword()).knock(Plain), time.Now()
	say(s, "\x00alice\x00plain-secret")
	var err error
	if n := testing.AllocsPerRun(100, func() { err = s.Admit(wire.KeyProduce, 1<<20, now) }); n != 0 || err != nil {
		t.Errorf("%v allocations, %v", n, err)
	}
}
