package survey

import (
	"github.com/firnlog/firn/admin/health"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

// tables describes the tables that this broker exports and that have a problem.
func (w *Watch) tables() (troubled []health.Table) {
	img := w.Image()
	var encrypted []health.Table // listed last, so that the size limit does not drop tables with real problems
	for _, s := range w.Tables() {
		topic, _ := img.TopicInfo(s.Topic)
		table := health.Table{
			Topic: s.Topic, Lag: s.Lag, Interval: settings.ExportOf(topic.Configs).Interval, RetentionMs: -1,
			Failures: s.Streak, Waiting: s.Waits, Reason: s.Reason[:min(len(s.Reason), maxReason)],
			InheritsSSEC: s.InheritsSSEC, InFormerWarehouse: s.InFormerWarehouse,
		}
		if len(s.Misfits.Advice) > 0 {
			table.Misfits = s.Misfits.Count
		}
		if first, err := w.Replicas.Partition(kafka.TopicPartition{Topic: s.Topic}); err == nil {
			if cfg := first.Config(); cfg.CleanupDelete && !cfg.Hold {
				table.RetentionMs = cfg.RetentionMs
			}
		}
		if table.Troubled() {
			troubled = append(troubled, table)
		} else if table.InheritsSSEC {
			encrypted = append(encrypted, table)
		}
	}
	troubled = append(troubled, encrypted...)
	return troubled[:min(len(troubled), maxTroubles)]
}

func bytesByTopic(partitions map[kafka.TopicPartition]int64) []health.Trouble {
	kept := troubles{}
	for tp, bytes := range partitions {
		kept.add(health.Trouble{Name: tp.Topic, Amount: bytes})
	}
	return kept.list()
}
