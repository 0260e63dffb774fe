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
	if err := p.All(ctx, c.Classes.Segments.Name); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, c.Policy.AttemptTimeout)
	defer cancel()
	if p.Guest {
		c.warnOfDataLakeReaders(ctx)
		return nil
	}
	if c.namespace.Load() == hierarchicalNamespace {
		return fmt.Errorf("the account %s has a hierarchical namespace (Data Lake Storage), which does not list blobs in "+
			"key order: use an account without one, and this one only for exports and tables", c.account)
	}
	c.Warn("lifecycle and replication rules were not checked, because Azure's Blob API does not show them: make sure " +
		"that no rule deletes or archives current blobs")
	c.WarnOfCopies(ctx, p, c.softDeleted(ctx))
	return nil
}

// warnOfDataLakeReaders warns if query engines cannot use the dfs host, which the paths in a table's metadata name.
func (c *container) warnOfDataLakeReaders(ctx context.Context) {
	if c.namespace.Load() == hierarchicalNamespace {
		return
	}
	if days, err := c.softDeleteDays(ctx); err == nil && days > 0 {
		c.Warn("account has soft delete and no hierarchical namespace, so its dfs host rejects readers such as Hadoop's "+
			"ABFS driver (409 EndpointUnsupportedAccountFeatures): for them, write tables to an account with a "+
			"hierarchical namespace, or disable soft delete", "account", c.account)
	}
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
// The blob also shows the account's default access tier.
func (c *container) probeBlocks(ctx context.Context, p objectstore.Probe) error {
	key, body := objectstore.Below(p.Prefix)+p.PartsKey(), strings.NewReader(objectstore.ProbeContent)
	u := &upload{container: c, operation: objectstore.OpPut, key: key, body: body, size: body.Size()}
	if err := u.inBlocks(ctx); err != nil {
		return err
	}
	var scope, tier string
	err := c.Retry(ctx, c.head(key, func(_ context.Context, response *http.Response) error {
		scope, tier = response.Header.Get(scopeHeader), response.Header.Get(tierHeader)
		return nil
	}))
	if err != nil {
		return err
	}
	if c.scope != "" && !strings.EqualFold(scope, c.scope) {
		return fmt.Errorf("the store ignores encryption_scope; remove it from the URL: %w", objectstore.ErrMisbehaves)
	}
	return c.Classes.ProbeDefault(ctx, p, tier, c.Warn)
}

// softDeleteDays returns for how many days the account keeps deleted blobs, or 0 if soft delete is disabled.
func (c *container) softDeleteDays(ctx context.Context) (int, error) {
	var properties struct {
		XMLName xml.Name `xml:"StorageServiceProperties"`
		Enabled bool     `xml:"DeleteRetentionPolicy>Enabled"`
		Days    int      `xml:"DeleteRetentionPolicy>Days"`
	}
	err := c.Retry(ctx, remote.Request{
		Operation: objectstore.OpList, Method: http.MethodGet, URL: c.endpoint + "/?restype=service&comp=properties",
		Read: remote.Decode(xml.Unmarshal, &properties),
	})
	if !properties.Enabled {
		return 0, err
	}
	return properties.Days, err
}

// softDeleted describes the blobs that soft delete keeps, or returns "" if it is disabled.
func (c *container) softDeleted(ctx context.Context) string {
	switch days, err := c.softDeleteDays(ctx); {
	case err != nil:
		return "soft-deleted blobs, if soft delete is enabled: the policy could not be read (allow " +
			"Microsoft.Storage/storageAccounts/blobServices/read)"
	case days > 0:
		return fmt.Sprintf("soft-deleted blobs, which the account %s keeps for %d days", c.account, days)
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
