package export

import (
	"context"
	"errors"

	"github.com/firnlog/firn/table/export"
)

func (f *flags) addUpsertFlags() {
	f.addChoice(&f.layout.Mode, "mode",
		"iceberg: upsert keeps the newest row of each key, and debezium applies change events (default as in the last "+
			"run, initially append)",
		export.ModeAppend, export.ModeUpsert, export.ModeDebezium)
	f.addChoice(&f.layout.Deletes, "deletes",
		"upsert, debezium: write position delete files, or rewrite the data files (default as in the last run, "+
			"initially position)",
		export.DeletesPosition, export.DeletesRewrite)
}

// compaction reads how the topic removes tombstones.
func (s *session) compaction(ctx context.Context) (c export.Compaction, err error) {
	if s.client == nil {
		return c, errors.New("that requires a broker: omit --no-broker")
	}
	return s.source.Brokers.Compaction(ctx)
}
