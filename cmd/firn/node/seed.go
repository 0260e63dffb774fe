package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/importer"
	"github.com/firnlog/firn/cmd/firn/schemas"
	"github.com/firnlog/firn/cmd/firn/topic"
)

const seedUsage = "create the missing topics from the files in `DIR`: orders.csv becomes the topic orders"

// seeder creates and fills topics from a directory, by running `firn import` against a broker.
type seeder struct {
	logger *slog.Logger
	broker string
	// registry is the address of the schema registry, or "" to find it as commands do.
	registry   string
	dir        string
	registered map[string]string // SUBJECT:VERSION by schema file
	// stateDir holds the rejected rows, and a marker file for each topic that is not fully seeded yet. After a restart, an
	// existing topic is seeded only if it has a marker. Skipping all existing topics could leave one half filled, and
	// importing into all of them would duplicate records once the import's committed offsets have expired.
	stateDir string
}

// seed creates and fills topics from dir, unless dir is "". It continues after a failed topic, and returns all
// errors.
func seed(ctx context.Context, logger *slog.Logger, dir, broker, registry, dataDir string) error {
	if dir == "" {
		return nil
	}
	topics, ignored, err := readSeedDir(dir)
	if len(ignored) > 0 {
		logger.Warn("ignoring seed files that are hidden or lack an extension such as .csv, .jsonl or .parquet, and "+
			"schemas without a name such as TOPIC-value.avsc", "files", ignored)
	}
	if err != nil || len(topics) == 0 {
		return err
	}
	s := seeder{
		logger: logger, broker: broker, registry: registry, dir: dir, registered: map[string]string{},
		stateDir: filepath.Join(dataDir, "seed"),
	}
	existing, err := s.listTopics(ctx)
	if err != nil {
		return fmt.Errorf("list the topics before seeding: %w", err)
	}
	var errs []error
	for _, name := range cli.SortedKeys(topics) {
		if err := s.fill(ctx, name, topics[name], slices.Contains(existing, name)); err != nil {
			errs = append(errs, fmt.Errorf("seed topic %s: %w", name, err))
		}
	}
	return errors.Join(errs...)
}

func (s seeder) listTopics(ctx context.Context) ([]string, error) {
	brokers := cli.AddBrokerFlag(&cobra.Command{Use: "firn"})
	brokers.Addresses = []string{s.broker}
	client, err := brokers.Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	topics, err := client.Admin.ListTopics(client.Ctx)
	return topics.Names(), err
}

func (s seeder) fill(ctx context.Context, name string, files seedTopic, exists bool) error {
	marker := filepath.Join(s.stateDir, name+".todo")
	if _, err := os.Stat(marker); exists && errors.Is(err, fs.ErrNotExist) {
		s.logger.Info("not seeding a topic that exists", "topic", name)
		return nil
	}
	if err := errors.Join(os.MkdirAll(s.stateDir, 0o700), os.WriteFile(marker, nil, 0o600)); err != nil {
		return err
	}
	schemaFlags, err := s.registerSchemas(ctx, name, files)
	if err != nil {
		return err
	}
	command := append([]string{"import", "--create", "--rejected", s.stateDir}, schemaFlags...)
	if len(files.inputs) == 0 {
		command = []string{"topic", "create", "--if-not-exists"}
	}
	command = slices.Concat(command, []string{"-b", s.broker}, files.flags, []string{"--", name}, files.inputs)
	switch err := runCommand(ctx, s.logger.With("topic", name), io.Discard, command); cli.ExitStatus(err) {
	case 0:
		s.logger.Info("seeded topic", "topic", name)
	case cli.ExitPartial:
		s.logger.Warn("seeded topic without its invalid rows", "topic", name, "err", err)
	default:
		return err
	}
	return os.Remove(marker)
}

func runCommand(ctx context.Context, logger *slog.Logger, out io.Writer, args []string) error {
	root := &cobra.Command{Use: "firn", SilenceErrors: true, SilenceUsage: true}
	root.AddCommand(importer.Command(), topic.Command(), schemas.Command())
	root.SetGlobalNormalizationFunc(cli.KafkaFlagNames)
	cli.AcceptUnits(root)
	root.SetArgs(args)
	root.SetOut(out)
	root.SetErr(noteLog{logger})
	return root.ExecuteContext(cli.WithoutProfiles(ctx))
}

// noteLog logs what a command writes to stderr.
type noteLog struct{ logger *slog.Logger }

func (n noteLog) Write(line []byte) (int, error) {
	n.logger.Info("seeding topic", "note", strings.TrimPrefix(strings.TrimSpace(string(line)), "firn: "))
	return len(line), nil
}
