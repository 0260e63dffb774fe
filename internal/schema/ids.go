package schema

import (
	"context"
	"errors"
)

// IDs returns the ids of all schemas only if there are none, and otherwise fails. A list from the REST API omits the
// subjects that the caller may not see, so it cannot show that an id is unknown.
func (c *Client) IDs(ctx context.Context) ([]ID, error) {
	var subjects []string
	err := c.Get(ctx, "/subjects?deleted=true&limit=1", &subjects)
	if err == nil && len(subjects) > 0 {
		err = errors.ErrUnsupported
	}
	return nil, err
}
