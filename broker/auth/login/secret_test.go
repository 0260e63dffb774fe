package login

import (
	"bytes"
	"testing"

	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

func TestSaltsOfUnknownUsersDeriveFromAStoredSecret(t *testing.T) {
	listeners, bare := map[string]Config{"L": byPassword()}, *image.Empty()
	bare.ClusterID[0] = 1
	withSecret := func() *image.Image {
		store, due := MissingSecret(&bare, listeners)
		if !due {
			t.Fatal("no secret is stored")
		}
		return bare.WithBrokerConfig(store.Name, map[string]string{store.Ops[0].Name: *store.Ops[0].Value})
	}
	saltAt := func(img *image.Image) []byte { // of another node each time
		u := newUsers(nil)
		u.apply(&bare, image.Delta{})
		u.apply(img, image.Delta{})
		credential, _ := u.credential(access.CredentialID{User: "nobody", Mechanism: access.ScramSHA256})
		return credential.Salt
	}
	one, other := withSecret(), withSecret()
	if salt := saltAt(one); !bytes.Equal(salt, saltAt(one)) || bytes.Equal(salt, saltAt(other)) || bytes.Equal(salt, saltAt(&bare)) {
		t.Error("the salt differs between nodes, or follows from the cluster id")
	}
	if _, due := MissingSecret(one, listeners); due {
		t.Error("the secret is replaced")
	}
	if _, due := MissingSecret(&bare, map[string]Config{"L": {Mechanisms: []string{"OAUTHBEARER"}}}); due {
		t.Error("a secret is stored without passwords")
	}
}
