package checkpoint

import (
	"slices"

	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Access holds a cluster's ACLs, credentials and quotas, unordered.
type Access struct {
	ACLs        []access.ACL
	Credentials []access.Credential
	Quotas      []access.Quota
}

// Empty reports whether there are no ACLs, credentials or quotas.
func (a *Access) Empty() bool { return len(a.ACLs)+len(a.Credentials)+len(a.Quotas) == 0 }

func (a *Access) add(other *Access) {
	a.ACLs = append(a.ACLs, other.ACLs...)
	a.Credentials = append(a.Credentials, other.Credentials...)
	a.Quotas = append(a.Quotas, other.Quotas...)
}

func (a *Access) append(dst []byte) []byte {
	dst = command.AppendList(dst, a.ACLs, command.AppendACL)
	dst = command.AppendList(dst, a.Credentials, command.AppendCredential)
	return command.AppendList(dst, a.Quotas, command.AppendQuota)
}

func readAccess(c *command.Cursor) Access {
	return Access{ACLs: c.ACLs(), Credentials: c.Credentials(), Quotas: c.Quotas()}
}

// writeAccess writes the shards of ACLs, credentials and quotas that have changed.
func (w *Writer) writeAccess(d *draft, img *image.Image) error {
	if w.access != nil && *w.access == img.AccessVersion() {
		return nil
	}
	w.access = nil
	shards := make([]shard, accessShards)
	of := func(name string) *Access { return &shards[hash([]byte(name))%accessShards].access }
	for acl := range img.ACLs() {
		part := of(acl.Resource.Name + acl.Principal)
		part.ACLs = append(part.ACLs, acl)
	}
	for credential := range img.Credentials() {
		part := of(credential.User)
		part.Credentials = append(part.Credentials, credential)
	}
	for quota := range img.Quotas() {
		part := of(quota.Entity.String())
		part.Quotas = append(part.Quotas, quota)
	}
	for number := range shards {
		shards[number].shardID = shardID{shardOfAccess, uint32(number)}
		if err := w.putShard(d, &shards[number]); err != nil {
			return err
		}
	}
	return nil
}

func (r *Root) hasAccess() bool {
	return slices.ContainsFunc(r.shards, func(ref shardRef) bool { return ref.kind == shardOfAccess })
}

// unguarded returns how many of the oldest checkpoints predate the cluster's ACLs, credentials and quotas, or 0 if the
// newest checkpoint contains none. These old checkpoints are deleted as soon as enough newer ones exist. Otherwise a
// restore that cannot read the newer checkpoints would use an old one, without access control.
func (w *Writer) unguarded() int {
	if !w.newest().hasAccess() {
		return 0
	}
	count := len(w.roots)
	for count > 0 && w.roots[count-1].hasAccess() {
		count--
	}
	return count
}

// needsUnguarded reports whether checkpoints that predate access control (see unguarded) must be kept because too few
// newer checkpoints exist.
func (w *Writer) needsUnguarded() bool {
	count := w.unguarded()
	return count > 0 && len(w.roots)-count < needed
}
