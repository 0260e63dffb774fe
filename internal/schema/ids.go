package schema

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// idsPage keeps a response with schemas of usual sizes within maxResponseBytes.
const idsPage = 200

// IDs returns the numbers and GUIDs of all schemas that the caller may list, including soft-deleted ones. Pages overlap
// by one version, so it fails instead of missing a schema if the list shifts or the registry ignores the offset.
func (c *Client) IDs(ctx context.Context) ([]ID, error) {
	ids := map[ID]bool{}
	var last Stored
	for offset := 0; ; {
		var page []Stored
		if err := c.Get(ctx, fmt.Sprintf("/schemas?deleted=true&limit=%d&offset=%d", idsPage, offset), &page); err != nil {
			return nil, err
		}
		if offset > 0 && (len(page) == 0 || page[0].Subject != last.Subject || page[0].Version != last.Version) {
			return nil, errors.New("the list of schemas changed while it was read")
		}
		for _, last = range page {
			if last.ID <= 0 || last.Version <= 0 {
				return nil, errors.New("the list of schemas has no ids or no versions")
			}
			ids[ID{Number: last.ID}] = true
			if guid, err := ParseID(last.GUID); err == nil {
				ids[guid] = true
			}
		}
		if len(page) <= 1 {
			return slices.Collect(maps.Keys(ids)), nil
		}
		offset += len(page) - 1
	}
}
