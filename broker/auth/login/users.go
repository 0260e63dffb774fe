package login

import (
	"bytes"
	"crypto/rand"
	"crypto/sha3"
	"maps"
	"slices"
	"sync"

	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

// users holds the cluster's SCRAM credentials, and tracks the sessions on this node that authenticated with them.
type users struct {
	mu       sync.Mutex          // guards the fields below; no other lock is taken under it
	image    *image.Image        // the latest metadata; nil before the first apply
	first    []access.Credential // the bootstrap users; dropped once the metadata contains a user
	secret   string              // the seed for the fake salts of unknown users
	sessions map[access.CredentialID]map[*Session]struct{}
}

func newUsers(first []access.Credential) *users {
	return &users{first: first, secret: rand.Text(), sessions: map[access.CredentialID]map[*Session]struct{}{}}
}

// apply switches to a new image, and returns the sessions of deleted users.
func (u *users) apply(img *image.Image, delta image.Delta) (revoked []*Session) {
	u.mu.Lock()
	defer u.mu.Unlock()
	// An unknown user's fake salt must be the same on every node and across restarts. Until the secret is stored, fall
	// back to the cluster id, although all authenticated users know it.
	if stored := img.BrokerConfig(SecretResource)[secretKey]; stored != "" {
		u.secret = stored
	} else if !img.ClusterID.IsZero() {
		u.secret = img.ClusterID.String()
	}
	u.image = img
	if img.CredentialCount() > 0 {
		u.first = nil
	}
	if !delta.Reset && len(delta.CredentialsChanged) == 0 {
		return nil
	}
	for id, sessions := range u.sessions {
		if _, known := u.find(id); !known {
			revoked = slices.AppendSeq(revoked, maps.Keys(sessions))
			delete(u.sessions, id)
		}
	}
	return revoked
}

// find looks up a credential among the bootstrap users and in the metadata. The caller holds u.mu.
func (u *users) find(id access.CredentialID) (access.Credential, bool) {
	if i := slices.IndexFunc(u.first, withID(id)); i >= 0 {
		return u.first[i], true
	}
	if u.image == nil {
		return access.Credential{}, false
	}
	return u.image.Credential(id.User, id.Mechanism)
}

func withID(id access.CredentialID) func(access.Credential) bool {
	return func(credential access.Credential) bool { return credential.ID() == id }
}

// credential returns a user's credential or, for an unknown user, a decoy that matches no password. It always computes
// the decoy, so that timing does not reveal whether the user exists.
func (u *users) credential(id access.CredentialID) (credential access.Credential, known bool) {
	u.mu.Lock()
	credential, known = u.find(id)
	img, secret := u.image, u.secret
	u.mu.Unlock()
	if made := decoy(id, model(img, id.Mechanism), secret); !known {
		credential = made
	}
	return credential, known
}

// model returns the credential whose iteration count and salt format an unknown user's decoy imitates. It searches the
// cluster's first eight credentials for the given mechanism. Without a match it returns the eighth, or a default
// credential if there are fewer.
func model(img *image.Image, mechanism access.Mechanism) access.Credential {
	const few = 8
	if seen := 0; img != nil {
		for credential := range img.Credentials() {
			seen++
			if credential.Mechanism == mechanism || seen == few {
				return credential
			}
		}
	}
	return blank("", mechanism)
}

// decoy returns a fake credential for an unknown user, so that SCRAM does not reveal whether the user exists. It
// imitates the iteration count and salt format of the given credential, and its salt is derived from secret and id.
func decoy(id access.CredentialID, like access.Credential, secret string) access.Credential {
	salt := sha3.SumSHAKE256([]byte(secret+id.Mechanism.String()+id.User), len(like.Salt))
	if !bytes.ContainsFunc(like.Salt, func(r rune) bool { return r < '0' || r > 'z' }) {
		spell(salt)
	}
	none := make([]byte, hashOf(id.Mechanism)().Size())
	return access.Credential{
		User: id.User, Mechanism: id.Mechanism, Iterations: like.Iterations, Salt: salt, StoredKey: none, ServerKey: none,
	}
}

// enter registers a session to be revoked when its user is deleted. It returns false if the user is already deleted.
func (u *users) enter(id access.CredentialID, session *Session) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if _, known := u.find(id); !known {
		return false
	}
	if u.sessions[id] == nil {
		u.sessions[id] = map[*Session]struct{}{}
	}
	u.sessions[id][session] = struct{}{}
	return true
}

func (u *users) leave(id access.CredentialID, session *Session) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.sessions[id], session)
	if len(u.sessions[id]) == 0 {
		delete(u.sessions, id)
	}
}
