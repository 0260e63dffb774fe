package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

const (
	// schemasTimeout and maxSchemaBytes limit the read of the source's _schemas topic, which the check holds in memory.
	// They allow for more than 100,000 schema versions.
	schemasTimeout = 20 * time.Second
	maxSchemaBytes = 512 << 20
	// schemaFetchBytes is the fetch size for _schemas. It is large, to save round trips to a distant source.
	schemaFetchBytes = 4 << 20

	keepRegistry = "keep using the source's registry."
)

func schemaFindings() map[registry.Problem]kind {
	return map[registry.Problem]kind{
		registry.Unreadable: {Error, "schema-records", "firn's registry ignores these records of _schemas, which are " +
			"invalid or of an unknown type", "Inspect them with `firn consume _schemas`. If clients need them, " + keepRegistry},
		registry.OutOfSequence: {Error, "schema-records", "These records of _schemas have a seq that is not their " +
			"offset. Redpanda ignores them, but firn does not", "Compare their subjects in both registries."},
		registry.Overwritten: {Error, "schema-ids", "These versions or their references were overwritten with another " +
			"id or schema. firn does not serve an id that has stood for two schemas",
			"Delete them permanently at the source and import the schemas that apply, or " + keepRegistry},
		registry.Unparsable: {Error, "schema-invalid", "firn cannot parse these schemas or find their references. It " +
			"serves their text, but neither looks them up nor decodes their records",
			"Delete them permanently at the source, or " + keepRegistry},
		registry.DuplicateID: {Error, "schema-ids", "These versions have one id for different schemas. firn serves it " +
			"only to a client that names the subject", "Delete the wrong versions permanently at the source."},
		registry.SharedID: {Error, "schema-ids", "The ids of these versions have other schemas in another context, and " +
			"a record's topic does not tell which applies. Exports, the console and `firn consume` do not decode such records",
			"Give them a registry URL that ends with /contexts/NAME."},
		registry.Encrypted: {Error, "schema-encryption", "These schemas have encrypted metadata, or rules that encrypt " +
			"or encode records. firn has no key registry and runs no rules", "For their clients, " + keepRegistry},
	}
}

// checkSchemas reads the source's _schemas topic, and adds findings for whatever firn's schema registry could not serve
// correctly.
func (r *run) checkSchemas(ctx context.Context) {
	i := slices.IndexFunc(r.topics, func(t *topic) bool { return t.Name == settings.RegistryTopic })
	if i < 0 || errors.Is(r.topics[i].err, kafka.TopicAuthorizationFailed) { // that error has its own finding
		return
	}
	if len(r.topics[i].Partitions) != 1 {
		r.add(kind{Error, "schema-records", "firn's registry cannot serve a _schemas with several partitions",
			"Import the schemas in the mode IMPORT, or " + keepRegistry})
		return
	}
	ctx, cancel := context.WithTimeout(ctx, schemasTimeout)
	defer cancel()
	reader := schemaReader{audit: registry.NewAudit()}
	var problems map[registry.Problem][]string
	err := reader.read(ctx, r.client)
	if err == nil {
		problems, err = reader.audit.Finish(ctx)
	}
	if err != nil {
		r.add(kind{Error, "schema-records", "Checking the source's schemas failed", "Repeat the check."}.because(err))
	}
	for problem, names := range problems {
		r.add(schemaFindings()[problem], names...)
	}
	if contexts := reader.audit.Contexts(); len(contexts) > 0 {
		r.add(kind{Warning, "schema-contexts", "firn serves these schema contexts, but they stay read-only after the " +
			"promotion", "Register new versions in the default context, or " + keepRegistry}, contexts...)
	}
}

// schemaReader feeds the records of the source's _schemas topic to a registry.Audit. It need not filter out aborted
// records, because schema registries do not use transactions.
type schemaReader struct {
	audit  *registry.Audit
	offset int64
	bytes  int
}

func (s *schemaReader) read(ctx context.Context, client *source.Client) error {
	tp := kafka.TopicPartition{Topic: settings.RegistryTopic}
	start := client.Offsets(ctx, []kafka.TopicPartition{tp}, source.Start)[tp]
	end := client.Offsets(ctx, []kafka.TopicPartition{tp}, source.End)[tp]
	err := cmp.Or(start.Err, end.Err)
	for s.offset = start.Value.Offset; err == nil && s.offset < end.Value.Offset; {
		var fetched *kmsg.FetchResponseTopicPartition
		if fetched, err = client.Read(ctx, tp, s.offset, schemaFetchBytes); err == nil {
			err = cmp.Or(s.apply(fetched.RecordBatches), ctx.Err())
		}
	}
	return err
}

func (s *schemaReader) apply(data []byte) error {
	data, err := record.ConvertLegacy(data)
	for err == nil {
		var batch record.Batch
		if batch, data, err = record.Next(data); errors.Is(err, record.ErrShort) {
			return nil
		} else if err == nil {
			err = s.applyBatch(batch)
		}
	}
	return fmt.Errorf("offset %d: %w", s.offset, err)
}

func (s *schemaReader) applyBatch(batch record.Batch) error {
	var records record.Iterator
	if err := batch.VerifyCRC(); err != nil {
		return err
	}
	if err := records.Reset(batch); err != nil {
		return err
	}
	for !batch.IsControl() && records.Next() {
		r := records.Record()
		if s.bytes += len(r.Key) + len(r.Value); s.bytes > maxSchemaBytes {
			return fmt.Errorf("the topic has more than %d MiB; have the source compact it", maxSchemaBytes>>20)
		}
		if records.Offset() >= s.offset {
			s.audit.Apply(records.Offset(), registry.Record{Key: r.Key, Value: r.Value})
		}
	}
	s.offset = max(s.offset, batch.NextOffset())
	return records.Err()
}
