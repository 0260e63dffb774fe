package node

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/node/restore"
)

// restoreResult is the result of `firn restore`: what was restored or, with --dry-run, what would be.
type restoreResult firn.RestoreReport

// restoreFlags are the flags of `firn restore`.
type restoreFlags struct {
	node     *nodeFlags
	store    string
	cluster  string
	topics   []string
	dryRun   bool
	takeOver string
	rewind   string
	at       string
	damaged  bool
	reuse    bool
	gap      int64
	force    bool
	drill    bool
	skip     bool
	noCheck  bool
}

// RestoreCommand is `firn restore`.
func RestoreCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "restore",
		Short: "Restore a cluster, or some of its topics, from the bucket alone",
		Long: "Create a node's directories from the bucket of a lost cluster: topics with their settings, their\n" +
			"records, and the committed offsets of groups.\n\n" +
			"With the continuous backup, tiered topics and committed offsets come back as they were at one\n" +
			"instant, normally at most ten seconds before the loss. Otherwise the report names the partitions\n" +
			"that differ. Only records that no remote segment has are downloaded.\n\n" +
			"The report states whether the restore is whole, behind, unknown or damaged. Unless it is whole,\n" +
			"the exit status is 3, also in a dry run, or 0 with --allow-damaged.\n\n" +
			"The restore first checks every object that it needs. It takes the newest checkpoint and restore\n" +
			"point that are whole together, which in a replicated bucket may not be the newest. If objects are\n" +
			"still missing, or that state is more than a minute behind later writes, it changes nothing, exits\n" +
			"with 1, and shows what --at, --allow-damaged and --skip-backup would each lose.\n\n" +
			"`firn serve` with the same settings then runs a new cluster, which takes ownership of the old\n" +
			"cluster's objects. Make sure that the old cluster is permanently stopped. The restore refuses\n" +
			"if one of its brokers responds.\n\n" +
			"Directories that contain data are rejected, except with --topic, which adds topics to a stopped\n" +
			"node. Restore a cluster on one node only; the others join it with empty directories. If the\n" +
			"restore is interrupted, run the same command again.\n\n" +
			"Records that were not uploaded are lost. The report lists their offsets, and new records get\n" +
			"higher ones. A committed offset beyond the uploaded records is moved back and listed. Topics\n" +
			"without remote.storage.enable are restored empty.\n\n" +
			"Without the backup, partitions end at different times. A transaction may then be restored\n" +
			"partially, and a group may be ahead of the results that it wrote. With --rewind-groups, groups\n" +
			"process those records again.",
		Example: "  firn restore --store 's3://bucket/prefix' --dry-run\n" +
			"  firn restore --store 's3://bucket/prefix' --data-dir /var/lib/firn\n" +
			"  firn restore --store 's3://bucket/prefix' --data-dir /var/lib/firn --topic flights",
		Args: cli.Takes(cobra.NoArgs),
	}
	flags := restoreFlags{node: addNodeFlags(cmd)}
	cmd.Flags().StringVar(&flags.store, "store", "", "`URL` of the object store (default firn.object.store)")
	cmd.Flags().StringVar(&flags.cluster, "cluster", "",
		"`ID` of the lost cluster, in either spelling (default the only one that no other cluster has taken over)")
	cmd.Flags().StringArrayVar(&flags.topics, "topic", nil, "restore only the topic `NAME` (repeatable)")
	cmd.Flags().BoolVar(&flags.dryRun, "dry-run", false,
		"show what would be restored, and the times for --at, without changing anything")
	cmd.Flags().StringVar(&flags.takeOver, "take-over", "",
		"replace an earlier restore, with cluster `ID`, that has uploaded no records")
	cmd.Flags().StringVar(&flags.at, "at", "",
		"ignore checkpoints and restore points written after `TIME`, and accept their age; --dry-run lists the times")
	cmd.Flags().BoolVar(&flags.damaged, "allow-damaged", false,
		"restore although objects are missing, corrupt or archived, and exit with 0 even if the restore is not exact")
	cmd.Flags().BoolVar(&flags.skip, "skip-backup", false,
		"restore only remote segments and the last checkpoint, which is quicker and loses up to an hour")
	cmd.Flags().BoolVar(&flags.noCheck, "skip-check", false,
		"do not check the objects first, which takes about 8 s for a million segments; needs --allow-damaged")
	cmd.Flags().BoolVar(&flags.force, "force", false,
		"restore although the old cluster is running; then implies --drill, unless you set --drill=false")
	cmd.Flags().BoolVar(&flags.drill, "drill", false,
		"rehearse on a copy of the bucket: pause managed tables, and refuse the store of a cluster that responds")
	cmd.Flags().BoolVar(&flags.reuse, "reuse-offsets", false,
		"give new records the offsets of lost ones; a reader that has stored such an offset skips records")
	cmd.Flags().Int64Var(&flags.gap, "offset-gap", 0,
		"skip at most `N` offsets after the highest known one (default a million or more); too few reuses lost offsets")
	cmd.Flags().StringVar(&flags.rewind, "rewind-groups", "",
		"restore committed offsets as of `TIME`: RFC 3339, or complete for the time up to which every partition is complete")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, _ []string) (*restoreResult, error) { return flags.run(cmd) })
}

func (f *restoreFlags) run(cmd *cobra.Command) (*restoreResult, error) {
	cfg, options, err := f.load(cmd)
	if err != nil {
		return nil, err
	}
	logger := newLogger(cmd.ErrOrStderr(), cli.FormatText, slog.LevelWarn)
	progress := cli.NewProgress(cmd.ErrOrStderr(), time.Now())
	options.Progress = func(done, total int) {
		progress.Tick(time.Now(), func(time.Duration) string {
			return fmt.Sprintf("checked the objects of %d of %s", done, human.Count(total, "partition"))
		})
	}
	options.Converted = func(done, total int64) {
		progress.Tick(time.Now(), func(time.Duration) string {
			return fmt.Sprintf("converted %s of %s from the backup", human.Bytes(done), human.Bytes(total))
		})
	}
	report, err := firn.Restore(cmd.Context(), cfg, firn.Dependencies{Logger: logger}, options)
	progress.End()
	err = explainRefusal(cmd.ErrOrStderr(), err)
	result := (*restoreResult)(report)
	if err == nil && !f.damaged {
		err = result.status()
	}
	return result, err
}

func (f *restoreFlags) checkGap(given bool) error {
	switch {
	case given && f.reuse:
		return errors.New("--offset-gap and --reuse-offsets are mutually exclusive")
	case given && (f.gap < 1 || f.gap > restore.MaxOffsetGap):
		return fmt.Errorf("--offset-gap: %d is not between 1 and %d; for no gap, use --reuse-offsets", f.gap,
			restore.MaxOffsetGap)
	}
	return nil
}

func (f *restoreFlags) load(cmd *cobra.Command) (firn.Config, firn.RestoreOptions, error) {
	options := firn.RestoreOptions{
		Topics: f.topics, DryRun: f.dryRun, AllowDamaged: f.damaged, ReuseOffsets: f.reuse, Force: f.force,
		SkipBackup: f.skip, SkipCheck: f.noCheck, OffsetGap: f.gap,
	}
	if cmd.Flags().Changed("drill") {
		options.Drill = &f.drill
	}
	if f.noCheck && !f.damaged && !f.dryRun {
		return firn.Config{}, options, cli.UsageError(cmd,
			errors.New("--skip-check can overlook missing objects: add --allow-damaged to accept that"))
	}
	if err := f.checkGap(cmd.Flags().Changed("offset-gap")); err != nil {
		return firn.Config{}, options, cli.UsageError(cmd, err)
	}
	for _, flag := range []struct {
		name, value string
		to          *kafka.UUID
	}{{"cluster", f.cluster, &options.Cluster}, {"take-over", f.takeOver, &options.TakeOver}} {
		if flag.value == "" {
			continue
		}
		id, err := firn.ParseClusterID(flag.value)
		if err != nil {
			return firn.Config{}, options, cli.UsageError(cmd, fmt.Errorf("--%s: %w", flag.name, err))
		}
		*flag.to = id
	}
	if options.RewindGroups = f.rewind != ""; options.RewindGroups && f.rewind != "complete" {
		var err error
		if options.RewindTo, err = records.ParseTime(f.rewind, time.Now()); err != nil {
			return firn.Config{}, options, cli.UsageError(cmd, fmt.Errorf(
				"--rewind-groups: %q is neither complete nor a time such as 2026-01-31T10:00:00Z", f.rewind))
		}
		if note := records.DigitsNote(options.RewindTo.UnixMilli()); note != "" {
			return firn.Config{}, options, cli.UsageError(cmd, fmt.Errorf("--rewind-groups: %s", note))
		}
	}
	if cmd.Flags().Changed("at") {
		var err error
		if options.At, err = records.ParseTime(f.at, time.Now()); err != nil {
			return firn.Config{}, options, cli.UsageError(cmd, fmt.Errorf("--at: %w", err))
		}
		if note := records.DigitsNote(options.At.UnixMilli()); note != "" {
			return firn.Config{}, options, cli.UsageError(cmd, fmt.Errorf("--at: %s", note))
		}
	}
	if f.store != "" {
		f.node.set = append(f.node.set, "firn.object.store="+f.store)
	}
	cfg, err := f.node.load()
	if err == nil {
		err = checkDefaultStore(&cfg)
	}
	return cfg, options, err
}

// checkDefaultStore returns an error if no object store is configured and the data directory has no bucket either.
func checkDefaultStore(cfg *firn.Config) error {
	if _, configured := cfg.Settings.Lookup("firn.object.store"); configured {
		return nil
	}
	if _, err := os.Stat(filepath.Join(cfg.DataDir, "bucket")); errors.Is(err, os.ErrNotExist) {
		return errors.New("there is no bucket to restore from: pass the lost cluster's firn.object.store as --store URL, " +
			"as in --store 's3://bucket/prefix'")
	}
	return nil
}
