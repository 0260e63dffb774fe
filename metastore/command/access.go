package command

import (
	"encoding/binary"
	"math"

	"github.com/firnlog/firn/internal/security/access"
)

// MaxAccessChanges limits the ACLs, credentials or quotas in one command, because a large command holds up the state
// machine. Kafka similarly limits the records of one operation.
const MaxAccessChanges = 10_000

// AlterACLs atomically removes and then adds ACLs. Removing a missing ACL or adding an existing one is not an error.
type AlterACLs struct {
	Remove, Add []access.ACL
}

// Type is TypeAlterACLs.
func (AlterACLs) Type() Type { return TypeAlterACLs }

func (c AlterACLs) appendBody(dst []byte) []byte {
	return AppendList(AppendList(dst, c.Remove, AppendACL), c.Add, AppendACL)
}

// AlterCredentials atomically removes and then sets SCRAM credentials. The credentials in Remove must exist.
type AlterCredentials struct {
	// First is set for the command that creates the initial users from the settings. Such a command does nothing if the
	// metadata already contains credentials.
	First  bool
	Remove []access.CredentialID
	Set    []access.Credential
}

// Type is TypeAlterCredentials.
func (AlterCredentials) Type() Type { return TypeAlterCredentials }

func (c AlterCredentials) appendBody(dst []byte) []byte {
	dst = AppendList(AppendBool(dst, c.First), c.Remove, AppendCredentialID)
	return AppendList(dst, c.Set, AppendCredential)
}

// AlterQuotas atomically sets client quotas. A value of 0 removes the quota.
type AlterQuotas struct {
	Quotas []access.Quota
}

// Type is TypeAlterQuotas.
func (AlterQuotas) Type() Type { return TypeAlterQuotas }

func (c AlterQuotas) appendBody(dst []byte) []byte { return AppendList(dst, c.Quotas, AppendQuota) }

func readAccessBody(kind Type, c *Cursor) Command {
	switch kind {
	case TypeAlterACLs:
		return AlterACLs{Remove: c.ACLs(), Add: c.ACLs()}
	case TypeAlterCredentials:
		const minBytes = 2 // an empty name and a mechanism
		return AlterCredentials{First: c.Bool(), Remove: readList(c, minBytes, (*Cursor).credentialID), Set: c.Credentials()}
	default:
		return AlterQuotas{Quotas: c.Quotas()}
	}
}

// AppendList appends the length of list as a uvarint, followed by each element as encoded by appendOne.
func AppendList[T any](dst []byte, list []T, appendOne func([]byte, T) []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(list)))
	for _, element := range list {
		dst = appendOne(dst, element)
	}
	return dst
}

// AppendACL appends an ACL.
func AppendACL(dst []byte, acl access.ACL) []byte {
	dst = append(AppendString(append(dst, byte(acl.Resource.Type)), acl.Resource.Name), byte(acl.Pattern))
	dst = AppendString(AppendString(dst, acl.Principal), acl.Host)
	return append(dst, byte(acl.Operation), byte(acl.Permission))
}

// ACL reads an ACL without validating it.
func (c *Cursor) ACL() access.ACL {
	return access.ACL{
		Resource: access.Resource{Type: access.ResourceType(c.Uint8()), Name: c.String()},
		Pattern:  access.PatternType(c.Uint8()), Principal: c.String(), Host: c.String(),
		Operation: access.Operation(c.Uint8()), Permission: access.Permission(c.Uint8()),
	}
}

// ACLs reads a list of ACLs; an empty one is nil.
func (c *Cursor) ACLs() []access.ACL {
	const minBytes = 4 + 3 // four numbers and three empty strings
	return readList(c, minBytes, (*Cursor).ACL)
}

// AppendCredentialID appends a credential's user name and SCRAM mechanism.
func AppendCredentialID(dst []byte, id access.CredentialID) []byte {
	return append(AppendString(dst, id.User), byte(id.Mechanism))
}

func (c *Cursor) credentialID() access.CredentialID {
	return access.CredentialID{User: c.String(), Mechanism: access.Mechanism(c.Uint8())}
}

// AppendCredential appends a SCRAM credential.
func AppendCredential(dst []byte, credential access.Credential) []byte {
	dst = binary.AppendVarint(AppendCredentialID(dst, credential.ID()), int64(credential.Iterations))
	for _, field := range [...][]byte{credential.Salt, credential.StoredKey, credential.ServerKey} {
		dst = AppendString(dst, string(field))
	}
	return dst
}

// Credential reads a SCRAM credential without validating it.
func (c *Cursor) Credential() access.Credential {
	id := c.credentialID()
	return access.Credential{
		User: id.User, Mechanism: id.Mechanism, Iterations: c.Int32(),
		Salt: []byte(c.String()), StoredKey: []byte(c.String()), ServerKey: []byte(c.String()),
	}
}

// Credentials reads a list of credentials; an empty one is nil.
func (c *Cursor) Credentials() []access.Credential {
	const minBytes = 2 + 4 // two numbers and four empty strings
	return readList(c, minBytes, (*Cursor).Credential)
}

// AppendQuotaID appends the entity and key that identify a quota.
func AppendQuotaID(dst []byte, quota access.Quota) []byte {
	for _, name := range quota.Entity.Names() {
		dst = AppendString(append(dst, byte(name.Kind)), name.Text)
	}
	return append(dst, byte(quota.Key))
}

// AppendQuota appends a quota.
func AppendQuota(dst []byte, quota access.Quota) []byte {
	return binary.BigEndian.AppendUint64(AppendQuotaID(dst, quota), math.Float64bits(quota.Value))
}

// Quota reads a quota. It fails if the value is NaN, but does no other validation.
func (c *Cursor) Quota() access.Quota {
	var quota access.Quota
	for _, name := range quota.Entity.Names() {
		*name = access.Name{Kind: access.NameKind(c.Uint8()), Text: c.String()}
	}
	quota.Key = access.QuotaKey(c.Uint8())
	if bits := c.take(8); bits != nil {
		quota.Value = math.Float64frombits(binary.BigEndian.Uint64(bits))
	}
	if math.IsNaN(quota.Value) {
		c.Fail("a quota is not a number")
	}
	return quota
}

// Quotas reads a list of quotas; an empty one is nil.
func (c *Cursor) Quotas() []access.Quota {
	const minBytes = 3*2 + 1 + 8 // three absent names, a key and a value
	return readList(c, minBytes, (*Cursor).Quota)
}
