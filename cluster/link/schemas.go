package link

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// The functions of this file keep one schema id from referring to two different schemas after a promotion.

// hasOwnSchemas reports whether topic is the schema registry's topic and this cluster's registry has written to it. It
// remains true after releaseSchemas.
func hasOwnSchemas(topic image.TopicInfo) bool {
	_, set := topic.Configs[settings.RegistryManaged]
	return set && topic.Name == settings.RegistryTopic
}

// discardsSchemas reports whether resuming must replace topic with a new copy even without --copy-anew. That applies to
// the schema registry's topic once this cluster has written to it: the topic is compacted, so the local schemas cannot
// be truncated away. The topic is in LinkStopped if an earlier attempt to replace it was interrupted.
func (r *resumption) discardsSchemas(topic image.TopicInfo) bool {
	return hasOwnSchemas(topic) && (!topic.Linked() || r.change.Discard && topic.Link.Is(image.LinkStopped))
}

// checkSchemasReplacement checks that the schema registry's topic may be replaced with a new copy. --keep normally
// forbids replacing a topic, but the registry's topic is compacted even then. It may be replaced if the source still
// has the same topic, with all the records that were copied.
func (r *resumption) checkSchemasReplacement(ctx context.Context, topic image.TopicInfo, found logs) error {
	if err := r.checkSource(ctx, topic); err != nil {
		return err
	}
	switch same := topic.Link.SourceCluster == r.link.SourceCluster && !replaced(topic, r.metadata.Topic(topic.Name)); {
	case !same && !r.change.CopyAnew:
		return conflict("the source has another topic of that name; --copy-anew replaces the copy")
	case same && !topic.Linked() && topic.Link.Keep:
		if err := r.checkSchemasAtSource(ctx, topic, found); err != nil {
			return err
		}
		topic.Link = new(*topic.Link)
		topic.Link.Keep = false
	}
	return r.checkReplacement(topic)
}

// checkSchemasAtSource checks that the source still has all the records of the schema registry's topic that were
// copied. Records retained by --keep may need those schemas.
func (r *resumption) checkSchemasAtSource(ctx context.Context, topic image.TopicInfo, found logs) error {
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	tp, topics := kafka.TopicPartition{Topic: topic.Name}, []image.TopicInfo{topic}
	if found[tp] == nil || len(topic.Link.Cuts) == 0 {
		return conflictError(noReport(tp))
	}
	copied := &Report{End: topic.Link.Cuts[0].Offset, LastEpoch: found[tp].CutEpoch}
	view := sourceView{ends: r.readEnds(ctx, r.link, topics)}
	view.epochEnds = r.source(r.link).EpochEnds(ctx, logs{tp: copied}.lastEpochs(topics, view.ends))
	start := r.source(r.link).Offsets(ctx, []kafka.TopicPartition{tp}, source.Start)[tp]
	if err := cmp.Or(view.ends[tp].Err, view.epochEnds[tp].Err, start.Err); err != nil {
		return sourceError(err)
	}
	if copied.End > found[tp].Start &&
		(start.Value.Offset > found[tp].Start || view.ends[tp].Value.Offset < copied.End || view.diverges(tp, copied)) {
		return conflict("it keeps schemas that the source has lost (--keep); resume the other topics by name")
	}
	return nil
}

// checkSchemasUnused returns an error if resuming would discard locally registered schemas while a topic that stays
// promoted has locally written records, which may use those schemas.
func (r *resumption) checkSchemasUnused(ctx context.Context) error {
	if !slices.ContainsFunc(r.open, hasOwnSchemas) {
		return nil
	}
	staying := slices.DeleteFunc(inState(r.img.LinkTopics(r.name), image.LinkOpen), func(topic image.TopicInfo) bool {
		return slices.Contains(r.names, topic.Name)
	})
	found := r.collect(ctx, staying, ReportRequest{})
	if blockers := found.unreported(staying); len(blockers) > 0 {
		return conflict("nothing was resumed: %s", listed(blockers))
	}
	written := slices.DeleteFunc(staying, func(topic image.TopicInfo) bool { return len(found.writtenHere(topic)) == 0 })
	if len(written) > 0 {
		return conflict("nothing was resumed, because records that were written here may use the schemas that %s would "+
			"lose. Resume these topics with it: %s", settings.RegistryTopic, listed(namesOf(written)))
	}
	return nil
}

// releaseSchemas lifts the schema registry's protection of its topic, so that the topic can be deleted and copied
// again. The topic is already linked again, so clients still cannot write to it.
func (r *resumption) releaseSchemas(ctx context.Context) error {
	topic, _ := r.Metadata.Image().TopicInfo(settings.RegistryTopic)
	if !r.replaces(topic) || !settings.IsRegistryManaged(topic.Configs) {
		return nil
	}
	_, err := r.Metadata.Propose(ctx, command.AlterConfigs{
		Resource: command.ResourceTopic, Name: topic.Name,
		Ops: []command.ConfigOp{{Name: settings.RegistryManaged, Value: new("false")}},
	})
	return err
}

// takeRegistryState removes the schema registry's state settings from overrides. It returns the setting that holds the
// last assigned schema id, if present. A new copy of the topic keeps that setting, so that the discarded ids are not
// assigned again after the next promotion.
func takeRegistryState(overrides map[string]string) (kept map[string]string) {
	if last, set := overrides[settings.RegistryLastID]; set {
		kept = map[string]string{settings.RegistryLastID: last}
	}
	maps.DeleteFunc(overrides, func(name, _ string) bool { return settings.IsRegistryState(name) })
	return kept
}

// schemaWarnings returns a warning if the schema registries of both clusters assign ids while records are still being
// copied.
func (t *task) schemaWarnings(topics []image.TopicInfo) []Warning {
	at := slices.IndexFunc(topics, hasOwnSchemas)
	if at < 0 || !slices.ContainsFunc(topics, image.TopicInfo.Linked) ||
		writtenAtSource(topics[at].Link, t.note(topics[at].ID, nil).sourceEnds) == 0 {
		return nil
	}
	return []Warning{{settings.RegistryTopic, fmt.Sprintf("both clusters have written to it since its promotion, so "+
		"copied records may be decoded with the wrong schema. `firn link resume %s %s --discard` returns to the "+
		"source's schemas", t.name, settings.RegistryTopic)}}
}
