package image

import (
	"encoding/binary"
	"iter"

	"github.com/firnlog/firn/internal/security/access"
)

// table is an immutable sorted map that tracks its number of rows.
type table[V any] struct {
	rows  *tree[*V]
	count int
}

// with returns a table in which key maps to row, or is absent if row is nil.
func (t table[V]) with(key string, row *V) table[V] {
	if t.rows.get(key) != nil {
		t.count--
	}
	if row == nil {
		return table[V]{t.rows.without(key), t.count}
	}
	return table[V]{t.rows.with(key, row), t.count + 1}
}

func (t table[V]) all(yield func(V) bool) { t.rows.each(func(row *V) bool { return yield(*row) }) }

func credentialKey(id access.CredentialID) string {
	return id.User + "\x00" + string(rune(id.Mechanism))
}

// Credential returns a user's SCRAM credential. The caller must not modify its bytes.
func (i *Image) Credential(user string, mechanism access.Mechanism) (access.Credential, bool) {
	key := credentialKey(access.CredentialID{User: user, Mechanism: mechanism})
	if found := i.credentials.rows.get(key); found != nil {
		return *found, true
	}
	return access.Credential{}, false
}

// Credentials yields all SCRAM credentials, sorted by user and then by mechanism.
func (i *Image) Credentials() iter.Seq[access.Credential] { return i.credentials.all }

// CredentialCount is the number of SCRAM credentials.
func (i *Image) CredentialCount() int { return i.credentials.count }

// WithCredential returns an image with c added or replaced. The caller must not modify c's byte slices afterwards.
func (i *Image) WithCredential(c access.Credential) *Image {
	return i.With(func(next *Image) { next.credentials = i.credentials.with(credentialKey(c.ID()), &c) })
}

// WithoutCredential removes a credential.
func (i *Image) WithoutCredential(id access.CredentialID) *Image {
	return i.With(func(next *Image) { next.credentials = i.credentials.with(credentialKey(id), nil) })
}

func quotaKey(entity access.Entity, key access.QuotaKey) string {
	text := make([]byte, 0, 128)
	for _, name := range entity.Names() {
		text = append(binary.AppendUvarint(append(text, byte(name.Kind)), uint64(len(name.Text))), name.Text...)
	}
	return string(append(text, byte(key)))
}

// Quota returns the quota of exactly this entity, or 0 if none is set.
func (i *Image) Quota(entity access.Entity, key access.QuotaKey) float64 {
	if found := i.quotas.rows.get(quotaKey(entity, key)); found != nil {
		return found.Value
	}
	return 0
}

// Quotas yields all quotas, grouped by entity.
func (i *Image) Quotas() iter.Seq[access.Quota] { return i.quotas.all }

// QuotaCount is the number of quotas.
func (i *Image) QuotaCount() int { return i.quotas.count }

// WithQuota sets a quota, or removes it if its value is 0.
func (i *Image) WithQuota(quota access.Quota) *Image {
	row := &quota
	if quota.Value == 0 {
		row = nil
	}
	return i.With(func(next *Image) { next.quotas = i.quotas.with(quotaKey(quota.Entity, quota.Key), row) })
}

// HasAccessRules reports whether there is any ACL, credential or quota.
func (i *Image) HasAccessRules() bool { return i.ACLCount()+i.CredentialCount()+i.QuotaCount() > 0 }

// AccessVersion is a comparable token for an image's ACLs, credentials and quotas. They are the same in two images with
// equal versions.
type AccessVersion struct {
	acls        *aclIndex
	credentials table[access.Credential]
	quotas      table[access.Quota]
}

// AccessVersion returns a value that changes whenever ACLs, credentials or quotas change. Setting a credential or quota
// to its current value also changes it.
func (i *Image) AccessVersion() AccessVersion { return AccessVersion{i.acls, i.credentials, i.quotas} }
