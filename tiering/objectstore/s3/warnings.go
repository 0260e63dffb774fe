package s3

import (
	"context"
	"slices"
	"strings"

	"github.com/firnlog/firn/tiering/objectstore"
)

// warnOfLimits logs a warning for each store limitation or bucket setting that weakens one of firn's guarantees.
func (s *S3) warnOfLimits(ctx context.Context, p objectstore.Probe) {
	ctx, cancel := context.WithTimeout(ctx, s.setup.Policy.AttemptTimeout)
	defer cancel()
	if !s.conditional.Load() {
		s.warn("object store rejects or ignores If-None-Match: without conditional writes, two restores or clones that " +
			"start together can both change the bucket, and Iceberg tables need a catalog")
	}
	var unread []string
	check := func(permission string, err error) {
		if s.isUnread(err) {
			unread = append(unread, permission)
		}
	}
	check("s3:GetLifecycleConfiguration", s.warnOfLifecycle(ctx, p.Prefix))
	tiers, err := s.archiveTiers(ctx, p.Prefix)
	if s.traffic.product() == amazonS3 { // only Amazon S3 has this permission
		check("s3:GetIntelligentTieringConfiguration", err)
	}
	for _, id := range tiers {
		s.warn("bucket moves Intelligent-Tiering objects to an archive tier, where firn cannot read them: delete the "+
			"configuration", "configuration", id)
	}
	versioning, err := s.sdk.versioning(ctx)
	check("s3:GetBucketVersioning", err)
	if versioning == versioningEnabled {
		s.warn("bucket versioning is enabled: objects that firn deletes are still billed and slow down listings, " +
			"unless a lifecycle rule removes noncurrent versions and expired delete markers")
	}
	// The remaining warnings do not apply to an export, which needs neither permission to read bucket settings nor erasure
	// of deleted data.
	if p.Guest {
		return
	}
	copies, err := s.keptCopies(ctx)
	check("s3:GetReplicationConfiguration", err)
	for _, kept := range copies {
		s.warn("object store may keep copies that an erasure cannot delete", "copies", kept)
	}
	if len(unread) > 0 {
		s.warn("failed to read bucket settings, so harmful ones cause no warning", "needs", strings.Join(unread, ", "))
	}
	if versioning != "" {
		if _, err := objectstore.Purge(ctx, p.Bucket, p.Name, nil); err != nil {
			s.warn("failed to delete old object versions: an erasure would wait until that is possible", "err", err)
		}
	}
}

func (s *S3) warn(message string, args ...any) {
	s.logger.With("bucket", s.name()).Warn(message, args...)
}

func (s *S3) warnOfLifecycle(ctx context.Context, prefix string) error {
	rules, err := s.lifecycleRules(ctx, prefix)
	for _, rule := range rules {
		warn := func(effect string) {
			s.warn("bucket lifecycle rule "+effect, "rule", rule.ID, "prefix", strings.Join(rule.prefixes(), ", "))
		}
		if rule.expires() {
			warn("deletes objects: DATA WILL BE LOST; set retention on topics instead")
		}
		if slices.ContainsFunc(rule.Classes, mayArchive) {
			warn("moves objects to another storage class: firn cannot read objects in archive classes")
		}
		if rule.AbortDays > 0 {
			warn("aborts multipart uploads: an upload that takes longer is restarted")
		}
	}
	return err
}

// KeptCopies implements Backend.
func (s *S3) KeptCopies(ctx context.Context) []string {
	copies, err := s.keptCopies(ctx)
	if s.isUnread(err) {
		copies = append(copies, "replicas of the bucket, if it has any: its replication rules could not be read")
	}
	if s.traffic.product() == unknownProduct {
		copies = append(copies, "the object store, if it delays deletions or keeps deleted objects for recovery")
	}
	return copies
}

// keptCopies describes the places where deleted data may survive: replication destinations and the store's own internal
// copies. If the replication rules cannot be read, it returns a partial result along with the error.
func (s *S3) keptCopies(ctx context.Context) (copies []string, err error) {
	replicas, err := s.replicas(ctx, s.prefix)
	for _, bucket := range replicas {
		copies = append(copies, "bucket "+bucket+", the destination of a replication rule")
	}
	if kept := s.traffic.product().keptCopies(); kept != "" {
		copies = append(copies, kept)
	}
	return copies, err
}
