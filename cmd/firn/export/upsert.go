package export

import (
	"context"
	"errors"

	"github.com/firnlog/firn/table/export"
)

// compaction returns the topic's compaction settings, which determine when tombstones are removed.
func (s *session) compaction(ctx context.Context) (c export.Compaction, err error) {
	if s.in.Client == nil {
		return c, errors.New("that requires a broker: omit --no-broker")
	}
	return s.in.Batches.Brokers.Compaction(ctx)
}
