package export

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"

	"github.com/spf13/pflag"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/table/export"
	"github.com/firnlog/firn/tiering/objectstore/open"
)

// textFormat returns the format of `firn consume` that --to names by its extension, or "". A trailing slash means a
// directory, whatever its name.
func (s *session) textFormat() string {
	if s.destination.catalog != "" || strings.HasSuffix(s.flags.to, "/") {
		return ""
	}
	switch strings.ToLower(path.Ext(s.destination.url.Path)) {
	case ".csv":
		return "csv"
	case ".json", ".jsonl", ".ndjson":
		return cli.FormatJSON
	}
	return ""
}

// checkFileName rejects a new destination that is named like a CSV or JSON file, because it would become a directory of
// Parquet files.
func (s *session) checkFileName(topic string) error {
	format := s.textFormat()
	if format == "" {
		return nil
	}
	if exists, err := s.destinationExists(); exists || err != nil {
		return err
	}
	file := s.flags.to
	if strings.Contains(file, "://") {
		file = path.Base(s.destination.url.Path)
	}
	problem := fmt.Sprintf("an export writes a directory of Parquet files, not the file %s", file)
	const slash = "for a directory of that name, end it with a slash"
	if s.flags.changed("exclude") { // `firn consume` would print the excluded fields
		return cli.UsageError(s.flags.cmd, fmt.Errorf("%s: convert them with a query engine; %s", problem, slash))
	}
	return cli.UsageError(s.flags.cmd, fmt.Errorf("%s: write that with `%s >%s`; %s", problem,
		s.flags.consumeCommand(topic, format), cli.ShellWord(file), slash))
}

func (s *session) destinationExists() (bool, error) {
	if s.destination.isDirectory() {
		_, err := os.Lstat(s.destination.url.Path)
		return !errors.Is(err, fs.ErrNotExist), nil
	}
	store, err := open.AsGuest(s.ctx, s.destination.url.String(), export.LedgerDir,
		storeDependencies(s.flags.cmd.ErrOrStderr()))
	if err != nil {
		return false, err
	}
	defer func() { _ = store.Close() }() // nothing was written
	return holds(s.ctx, store, "", "")
}

// consumeCommand returns the `firn consume` command that prints the records that the export selects.
func (f *flags) consumeCommand(topic, format string) string {
	words := []string{"firn consume", cli.ShellWord(topic), "--isolation read_committed -f", format}
	names := []string{"brokers", "command-config", "profile", "offset", "partitions", "since", "until", "max-lateness"}
	names = append(names, "where", "key-encoding", "decode")
	// A valid URL has no credentials.
	if _, err := storeurl.Parse(f.Store); err == nil && f.NoBroker {
		words, names = append(words, "--no-broker"), append(names, "from-bucket", "cluster")
	}
	if f.layout.Schema == export.SchemaRegistry {
		words = append(words, "--decode")
		if !strings.Contains(f.Registry.URL, "@") { // it would print the password
			names = append(names, "registry")
		}
	}
	for _, name := range names {
		if !f.changed(name) {
			continue
		}
		value := f.cmd.Flags().Lookup(name).Value
		text := value.String()
		if list, ok := value.(pflag.SliceValue); ok {
			text = strings.Join(list.GetSlice(), ",")
		}
		words = append(words, "--"+name+"="+cli.ShellWord(text))
	}
	return strings.Join(words, " ")
}
