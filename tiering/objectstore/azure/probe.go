package azure

import (
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"net/http"
	"strings"

	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/remote"
)

func (c *container) Probe(ctx context.Context, p objectstore.Probe) error {
	if err := c.ensureContainer(ctx, p); err != nil {
		return err
	}
	if err := c.probeBlocks(ctx, p); err != nil {
		return err
	}
	if err := p.All(ctx, c.class.Name); err != nil {
		return err
	}
	if p.Guest {
		return nil
	}
	if c.namespace.Load() == hierarchicalNamespace {
		return fmt.Errorf("the account %s has a hierarchical namespace (Data Lake Storage), which does not list blobs in "+
			"key order: use an account without one, and this one only for exports and tables", c.account)
	}
	ctx, cancel := context.WithTimeout(ctx, c.Policy.AttemptTimeout)
	defer cancel()
	c.Warn("lifecycle and replication rules were not checked, because Azure's Blob API does not show them: make sure " +
		"that no rule deletes or archives current blobs")
	c.WarnOfCopies(ctx, p, c.softDeleted(ctx))
	return nil
}

// ensureContainer checks that the container exists. It creates a missing container only at a non-Azure endpoint, such
// as an emulator. In Azure itself, a missing container more likely means a mistyped name.
func (c *container) ensureContainer(ctx context.Context, p objectstore.Probe) error {
	err := p.Await(ctx, func(ctx context.Context) error {
		_, _, err := c.pager(objectstore.Below(p.Prefix), "", "", "1")(ctx, "")
		return err
	})
	if remote.ResponseOf(err).Code != codeNoContainer || storeurl.IsAzure(c.endpoint) {
		return err
	}
	return c.Retry(ctx, remote.Request{
		Operation: objectstore.OpCreateBucket, Method: http.MethodPut, URL: c.url("", "restype=container"),
		Accept: http.StatusConflict, // another node has just created the container
	})
}

// probeBlocks tests the block upload used for large blobs, and checks that the encryption scope, if any, was applied.
func (c *container) probeBlocks(ctx context.Context, p objectstore.Probe) error {
	key, body := objectstore.Below(p.Prefix)+p.PartsKey(), strings.NewReader(objectstore.ProbeContent)
	u := &upload{container: c, operation: objectstore.OpPut, key: key, body: body, size: body.Size()}
	if err := u.inBlocks(ctx); err != nil || c.scope == "" {
		return err
	}
	var scope string
	err := c.Retry(ctx, c.head(key, func(_ context.Context, response *http.Response) error {
		scope = response.Header.Get(scopeHeader)
		return nil
	}))
	if err == nil && !strings.EqualFold(scope, c.scope) {
		return fmt.Errorf("the store ignores encryption_scope; remove it from the URL: %w", objectstore.ErrMisbehaves)
	}
	return err
}

// softDeleted describes the blobs that soft delete keeps, or returns "" if it is disabled.
func (c *container) softDeleted(ctx context.Context) string {
	var properties struct {
		XMLName xml.Name `xml:"StorageServiceProperties"`
		Enabled bool     `xml:"DeleteRetentionPolicy>Enabled"`
		Days    int      `xml:"DeleteRetentionPolicy>Days"`
	}
	err := c.Retry(ctx, remote.Request{
		Operation: objectstore.OpList, Method: http.MethodGet, URL: c.endpoint + "/?restype=service&comp=properties",
		Read: remote.Decode(xml.Unmarshal, &properties),
	})
	switch {
	case err != nil:
		return "soft-deleted blobs, if soft delete is enabled: the policy could not be read (allow " +
			"Microsoft.Storage/storageAccounts/blobServices/read)"
	case properties.Enabled:
		return fmt.Sprintf("soft-deleted blobs, which the account %s keeps for %d days", c.account, properties.Days)
	}
	return ""
}

func (c *container) KeptCopies(ctx context.Context) []string {
	return []string{
		cmp.Or(c.softDeleted(ctx), "blobs that were deleted under an earlier soft delete policy, if there was one"),
		"the blocks of unfinished uploads, which Azure discards after 7 days",
		"the destinations of object replication and Azure Backup, if there are any: firn cannot read their rules",
	}
}
