package metastore

import (
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
)

// Cluster-wide limits on the number of ACLs, credentials and quotas. Every node keeps all of them in memory, at about
// half a kilobyte each.
const (
	maxACLs        = 1_000_000
	maxCredentials = 200_000
	maxQuotas      = 200_000
)

// accessGuard is a key that exists while any ACL, credential or quota does. It parses as broker settings of an
// unsupported version, which stops a program that would ignore access control. Nodes compare digests that include it.
const accessGuard = string(keyBrokerConfig) + "\x00access"

func aclKey(acl access.ACL) []byte { return command.AppendACL([]byte{keyACL}, acl) }

func credentialKey(id access.CredentialID) []byte {
	return command.AppendCredentialID([]byte{keyCredential}, id)
}

func (t *transition) alterACLs(cmd command.AlterACLs) error {
	if err := checkAccessChanges(cmd.Add, len(cmd.Remove)); err != nil {
		return err
	}
	next := t.image.WithACLChanges(cmd.Remove, cmd.Add)
	if next == t.image {
		return nil
	}
	if err := t.takeAccess(next); err != nil {
		return err
	}
	for _, acl := range cmd.Remove {
		t.batch.Delete(state.SpaceMetadata, aclKey(acl))
	}
	for _, acl := range cmd.Add {
		t.batch.Set(state.SpaceMetadata, aclKey(acl), command.AppendACL([]byte{recordVersion}, acl))
	}
	t.delta.ACLsChanged = true
	return nil
}

func (t *transition) alterCredentials(cmd command.AlterCredentials) error {
	if err := checkAccessChanges(cmd.Set, len(cmd.Remove)); err != nil {
		return err
	}
	if cmd.First && t.image.CredentialCount() > 0 {
		return nil
	}
	next := t.image
	for _, id := range cmd.Remove {
		if _, found := t.image.Credential(id.User, id.Mechanism); !found {
			return fmt.Errorf("user %q has no credential for %s: %w", id.User, id.Mechanism, kafka.ResourceNotFound)
		}
		next = next.WithoutCredential(id)
	}
	for _, credential := range cmd.Set {
		next = next.WithCredential(credential)
	}
	if err := t.takeAccess(next); err != nil {
		return err
	}
	for _, id := range cmd.Remove {
		t.batch.Delete(state.SpaceMetadata, credentialKey(id))
		t.delta.CredentialsChanged = append(t.delta.CredentialsChanged, id)
	}
	for _, credential := range cmd.Set {
		value := command.AppendCredential([]byte{recordVersion}, credential)
		t.batch.Set(state.SpaceMetadata, credentialKey(credential.ID()), value)
		t.delta.CredentialsChanged = append(t.delta.CredentialsChanged, credential.ID())
	}
	return nil
}

func (t *transition) alterQuotas(cmd command.AlterQuotas) error {
	if err := checkAccessChanges(cmd.Quotas, 0); err != nil {
		return err
	}
	next := t.image
	for _, quota := range cmd.Quotas {
		next = next.WithQuota(quota)
	}
	if err := t.takeAccess(next); err != nil {
		return err
	}
	for _, quota := range cmd.Quotas {
		key := command.AppendQuotaID([]byte{keyQuota}, quota)
		if quota.Value == 0 {
			t.batch.Delete(state.SpaceMetadata, key)
		} else {
			t.batch.Set(state.SpaceMetadata, key, command.AppendQuota([]byte{recordVersion}, quota))
		}
		t.delta.QuotasChanged = true
	}
	return nil
}

// validated is an ACL, a credential or a quota.
type validated interface{ Validate() error }

func checkAccessChanges[T validated](set []T, removed int) error {
	if changes := len(set) + removed; changes > command.MaxAccessChanges {
		return fmt.Errorf("too many changes (%d): make at most %d at a time: %w",
			changes, command.MaxAccessChanges, kafka.PolicyViolation)
	}
	for _, item := range set {
		if err := item.Validate(); err != nil {
			return err
		}
	}
	return nil
}

// takeAccess makes next, an image with changed ACLs, credentials or quotas, the current image, and sets or deletes
// accessGuard to match. It fails if next exceeds maxACLs, maxCredentials or maxQuotas.
func (t *transition) takeAccess(next *image.Image) error {
	if next.ACLCount() > maxACLs || next.CredentialCount() > maxCredentials || next.QuotaCount() > maxQuotas {
		return fmt.Errorf("a cluster has at most %d ACLs, %d credentials and %d quotas: remove some first: %w",
			maxACLs, maxCredentials, maxQuotas, kafka.PolicyViolation)
	}
	t.image = next
	if next.HasAccessRules() {
		t.batch.Set(state.SpaceMetadata, []byte(accessGuard), []byte{recordVersion2})
	} else {
		t.batch.Delete(state.SpaceMetadata, []byte(accessGuard))
	}
	return nil
}

func (l *loader) loadAccess() error {
	if err := loadEach(l, keyACL, (*command.Cursor).ACL, (*image.Image).WithACL); err != nil {
		return err
	}
	if err := loadEach(l, keyCredential, (*command.Cursor).Credential, (*image.Image).WithCredential); err != nil {
		return err
	}
	return loadEach(l, keyQuota, (*command.Cursor).Quota, (*image.Image).WithQuota)
}

func loadEach[T validated](l *loader, kind byte, read func(*command.Cursor) T, with func(*image.Image, T) *image.Image,
) error {
	return l.metadata.Scan([]byte{kind}, func(_, value []byte) error {
		item, err := parseRecord("an ACL, credential or quota", value, read)
		if err == nil {
			err = item.Validate()
		}
		if err == nil {
			l.image = with(l.image, item)
		}
		return err
	})
}
