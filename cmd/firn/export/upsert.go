package export

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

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
	described, err := s.client.Admin.DescribeTopicConfigs(ctx, s.topic)
	if err != nil {
		return c, err
	}
	topic, err := described.On(s.topic, nil)
	if err != nil || topic.Err != nil {
		return c, errors.Join(err, topic.Err)
	}
	for _, config := range topic.Configs {
		switch value := config.MaybeValue(); config.Key {
		case "cleanup.policy":
			c.Compacts, c.Deletes = strings.Contains(value, "compact"), strings.Contains(value, "delete")
		case "delete.retention.ms":
			ms, err := strconv.ParseInt(value, 10, 64)
			if err != nil {
				return c, fmt.Errorf("%s: %w", config.Key, err)
			}
			c.DeleteRetention = time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
		}
	}
	return c, nil
}
