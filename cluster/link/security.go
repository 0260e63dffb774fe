package link

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// perCommand bounds the ACLs or quotas in one metadata command.
	perCommand = 1000
	// maxListed limits the number of ACLs or quotas listed in an error message.
	maxListed = 5
)

// SecurityMetadata is the cluster metadata.
type SecurityMetadata interface {
	Image() *image.Image
	Propose(ctx context.Context, c command.Command) (any, error)
}

// SecurityCopier copies ACLs and quotas. All fields are required.
//
// The link's task calls it at each poll. It only adds: it never removes an ACL or changes an existing quota. It skips a
// DENY rule that would override an ALLOW rule that exists only in this cluster.
type SecurityCopier struct {
	Logger   *slog.Logger
	Metadata SecurityMetadata
	Source   func(*image.Link) *source.Client
	Policy   acl.Policy
}

// Copy copies the source's ACLs and quotas, if the link is active and configured to do so. The returned error also
// reports ACLs and quotas that were skipped as invalid or unsafe.
func (c SecurityCopier) Copy(ctx context.Context, l *image.Link) error {
	var errs []error
	if l.ACLs && l.Active() {
		errs = append(errs, c.copyACLs(ctx, l))
	}
	if l.Quotas && l.Active() {
		errs = append(errs, c.copyQuotas(ctx, l))
	}
	return errors.Join(errs...)
}

func (c SecurityCopier) copyACLs(ctx context.Context, l *image.Link) error {
	if !c.Policy.Enabled {
		return errors.New("ACLs are not copied, because this cluster does not enforce any: set authorizer.class.name")
	}
	client := c.Source(l)
	theirs, err := client.ACLs(ctx)
	if err != nil {
		return fmt.Errorf("read the source's ACLs, which requires Describe on its cluster: %w", err)
	}
	add, held := planACLs(c.Metadata.Image(), c.Policy, theirs, "User:"+client.User())
	for chunk := range slices.Chunk(add, perCommand) {
		if _, err := c.Metadata.Propose(ctx, command.AlterACLs{Add: chunk}); err != nil {
			return fmt.Errorf("store the source's ACLs: %w", err)
		}
		for _, rule := range chunk {
			c.Logger.Info("copied an ACL", "link", l.Name, "acl", rule.String())
		}
	}
	return heldBack("ACLs", "firn acl", held)
}

func (c SecurityCopier) copyQuotas(ctx context.Context, l *image.Link) error {
	client := c.Source(l)
	theirs, err := client.Quotas(ctx)
	if err != nil {
		return fmt.Errorf("read the source's quotas, which requires Kafka 2.6 and DescribeConfigs on its cluster: %w", err)
	}
	add, held := planQuotas(c.Metadata.Image(), theirs, client.User(), source.ClientID(l.Name))
	for chunk := range slices.Chunk(add, perCommand) {
		if _, err := c.Metadata.Propose(ctx, command.AlterQuotas{Quotas: chunk}); err != nil {
			return fmt.Errorf("store the source's quotas: %w", err)
		}
		for _, quota := range chunk {
			c.Logger.Info("copied a quota", "link", l.Name, "quota", quota.String())
		}
	}
	return heldBack("quotas", "firn quota", held)
}

func planQuotas(img *image.Image, theirs []access.Quota, user, clientID string) (add []access.Quota, held []string) {
	for _, quota := range theirs {
		switch err := quota.Validate(); {
		case quota.Entity.User == access.Named(user) || quota.Entity.ClientID == access.Named(clientID):
		case err != nil:
			held = append(held, fmt.Sprintf("%s (%v)", quota, err))
		case quota.Value > 0 && img.Quota(quota.Entity, quota.Key) == 0:
			add = append(add, quota)
		}
	}
	return add, held
}

func heldBack(kind, tool string, held []string) error {
	if len(held) == 0 {
		return nil
	}
	return fmt.Errorf("%d of the source's %s are not copied; add those that you want with `%s`: %s", len(held), kind, tool,
		strings.Join(held[:min(len(held), maxListed)], "; "))
}
