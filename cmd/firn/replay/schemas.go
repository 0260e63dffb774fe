package replay

import (
	"errors"
	"fmt"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/scan"
	"github.com/firnlog/firn/internal/schema"
)

// copyFlag is the value of --copy-schemas: the parts of a record whose schemas are copied, or "" for none.
type copyFlag string

const copyKeys, copyValues, copyAll copyFlag = "key", "value", "all"

func (c *copyFlag) add(flags *pflag.FlagSet) {
	flags.VarPF(c, "copy-schemas", "", "register the records' schemas at the target, and give the records those ids; "+
		"=key or =value copies the other part unchecked").NoOptDefVal = string(copyAll)
}

// Set implements pflag.Value.
func (c *copyFlag) Set(text string) error {
	switch *c = copyFlag(text); *c {
	case copyKeys, copyValues, copyAll:
	case "true":
		*c = copyAll
	case "none", "false":
		*c = ""
	default:
		return errors.New("use all, key, value or none")
	}
	return nil
}

// String implements pflag.Value.
func (c *copyFlag) String() string { return string(*c) }

// Type implements pflag.Value.
func (*copyFlag) Type() string { return "parts" }

// given returns the flag as a user writes it.
func (c *copyFlag) given() string {
	switch *c {
	case "":
		return "no --copy-schemas"
	case copyAll:
		return "--copy-schemas"
	default:
		return "--copy-schemas=" + string(*c)
	}
}

// schemaPart is the key or the value of a record.
type schemaPart struct {
	name, other copyFlag
	header      string
}

func schemaParts() [2]schemaPart {
	return [2]schemaPart{{copyKeys, copyValues, schema.KeyHeader}, {copyValues, copyKeys, schema.ValueHeader}}
}

// openCopier sets j.copier for --copy-schemas.
func (j *job) openCopier() error {
	if j.copySchemas == "" {
		return nil
	}
	client := j.routes[0].source.Client
	if client == nil && !j.from.Registry.Named() {
		return errors.New("--copy-schemas needs the source's schema registry: use --registry URL")
	}
	source, err := j.from.Registry.Open(j.ctx, client)
	if err != nil {
		return fmt.Errorf("--copy-schemas: the source: %w", err)
	}
	target, err := j.registry.Open(j.ctx, nil)
	if errors.Is(err, cli.ErrNoRegistry) {
		return errors.New("--copy-schemas needs the target's schema registry: use --to-registry URL")
	}
	if err != nil {
		return fmt.Errorf("--copy-schemas: the target: %w", err)
	}
	j.copier = schema.NewCopier(source, target)
	j.copier.KeepUnknown = j.ignoreSchemas
	return nil
}

// checkSchemas fails if a record would not keep its meaning at the target. It changes nothing.
func (r *route) checkSchemas(record *kgo.Record) error {
	if r.copier == nil {
		if r.ignoreSchemas {
			return nil
		}
		if err := r.schemas.Check(r.source.Ctx, record); err != nil {
			return fmt.Errorf("%w; use --copy-schemas, name the registries with --registry and --to-registry, or use "+
				"--ignore-schemas", err)
		}
		return nil
	}
	for _, part := range schemaParts() {
		if r.copySchemas == part.other {
			continue
		}
		switch changes, err := r.copier.Check(r.source.Ctx, r.ends(), record, part.header); {
		case errors.Is(err, schema.ErrDoubtfulID):
			return fmt.Errorf("its %s: %w; --copy-schemas=%s leaves all %[1]ss unchanged, and --ignore-schemas those with "+
				"unknown ids", part.name, err, part.other)
		case err != nil:
			return fmt.Errorf("its %s: %w", part.name, err)
		case changes && part.name == copyKeys && !r.repartition && !r.keepPartitions && r.source.Partitions > 1:
			return errors.New("its key gets another schema id, so the target's producers would send that key to another " +
				"partition: --repartition partitions the records as they do, and --keep-partitions keeps the numbers")
		}
	}
	return nil
}

// translate gives checked records the target's schema ids, after it has registered the schemas that the target lacks.
func (j *job) translate(c *scan.Chunk, lanes []lane) error {
	if j.copier == nil {
		return nil
	}
	pending := j.copier.Pending()
	if err := j.copier.Register(j.ctx); err != nil {
		return err
	}
	for _, text := range pending {
		j.note("registered " + text)
	}
	for i, from := range c.Origins {
		for _, part := range schemaParts() {
			if j.copySchemas == part.other {
				continue
			}
			if err := j.copier.Translate(j.ctx, lanes[from.Span].route.ends(), &c.Records[i], part.header); err != nil {
				return err
			}
		}
	}
	return nil
}

// notePendingSchemas says what a dry run has left unregistered.
func (j *job) notePendingSchemas() {
	if j.copier != nil {
		for _, text := range j.copier.Pending() {
			j.note("would register " + text)
		}
	}
}

func (r *route) ends() schema.Route { return schema.Route{From: r.source.Topic, To: r.to} }
