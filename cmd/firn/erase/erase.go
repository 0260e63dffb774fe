package erase

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/tiering/erase/keylist"
)

// maxFileBytes limits the key file, which is held in memory. It allows 250 bytes per key at the maximum key count.
const maxFileBytes = 512 << 20

var errNoMatch = errors.New("no record matches the file: check the topic, and that keys are exactly as in the " +
	"records (--key-encoding)")

type flags struct {
	keys, encoding, offsets string
	salt                    string // the value of --resume: the salt that an erasure printed when it was started
	dryRun, wait, allRows   bool
	server                  *cli.HTTPFlag
}

// Command is `firn erase`.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "erase TOPIC {--keys FILE | --offsets FILE}",
		Short: "Permanently remove records from a topic, by key or offset",
		Long: "Remove records from a tiered topic: from the bucket and its object versions, all replicas and caches,\n" +
			"and the topic's table. Other records keep their offsets. There is no prompt and no undo.\n" +
			"The command returns when the order is stored. With --dry-run or --wait, the exit status is 1 if no\n" +
			"record matches.\n\n" +
			"In a compacted topic, --offsets first reads the partitions, and is refused if it would make an older\n" +
			"value of a key current again.",
		Example: "  firn erase orders --keys customers.txt --dry-run\n  firn erase orders --keys customers.txt --wait",
		Args:    cli.Takes(cobra.ExactArgs(1)),
	}
	f, set := &flags{server: cli.AddHTTPFlag(cmd)}, cmd.Flags()
	set.Func("keys", "`FILE` with one key on each line; - is standard input", once(&f.keys))
	set.StringVar(&f.encoding, "key-encoding", "text", "`ENCODING` of the keys in the file: text, hex or base64")
	set.Func("offsets", "`FILE` with one PARTITION:OFFSET on each line; - is standard input", once(&f.offsets))
	set.BoolVar(&f.allRows, "all-rows", false,
		"with --offsets, also remove the table's rows of an earlier topic or of lost records at those offsets")
	set.BoolVar(&f.dryRun, "dry-run", false, "count the records and check the bucket's permissions, but erase nothing")
	set.BoolVar(&f.wait, "wait", false, "wait until the erasure is done, and print its receipt")
	set.StringVar(&f.salt, "resume", "", "continue the erasure that printed this `SALT`, if its key list is lost")
	cli.CompleteFlag(cmd, "key-encoding", "text", "hex", "base64")
	cmd.AddCommand(statusCommand())
	return cli.PrintEither(cmd, func([]string) bool { return f.dryRun }, f.order, f.estimate)
}

// once returns a flag setter that stores a file name and rejects a repeated flag, which would silently replace the
// first.
func once(name *string) func(string) error {
	return func(value string) error {
		if *name != "" {
			return errors.New("an erasure takes one file: concatenate them")
		}
		*name = value
		return nil
	}
}

// input validates the flags, and returns the name and format of the file given by --keys or --offsets.
func (f *flags) input() (string, keylist.Format, error) {
	switch format := keylist.Format(f.encoding); {
	case (f.keys == "") == (f.offsets == ""):
		return "", "", errors.New("use either --keys FILE or --offsets FILE")
	case f.allRows && f.offsets == "":
		return "", "", errors.New("--all-rows requires --offsets")
	case f.dryRun && f.wait:
		return "", "", errors.New("--dry-run starts nothing to wait for: omit --wait")
	case !slices.Contains([]keylist.Format{keylist.Text, keylist.Hex, keylist.Base64}, format):
		return "", "", fmt.Errorf("unknown --key-encoding %q: use text, hex or base64", f.encoding)
	case f.keys != "":
		return f.keys, format, nil
	case format != keylist.Text:
		return "", "", errors.New("--key-encoding requires --keys")
	}
	return f.offsets, keylist.Offsets, nil
}

// readFile reads a file of keys or offsets, and validates it as the broker would.
func readFile(in io.Reader, name string, format keylist.Format) ([]byte, error) {
	if name == "-" {
		name = "standard input"
	} else {
		file, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		defer file.Close()
		in = file
	}
	var content bytes.Buffer
	_, _, err := keylist.Read(io.TeeReader(io.LimitReader(in, maxFileBytes+1), &content), format, nil)
	if content.Len() > maxFileBytes {
		err = fmt.Errorf("it is larger than %s: split it", human.Bytes(maxFileBytes))
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	return content.Bytes(), nil
}

func (f *flags) send(cmd *cobra.Command, path, topic string, response any) error {
	name, format, err := f.input()
	resume := cmd.Flags().Changed("resume") // --resume with an empty value must not start a new erasure
	if resume && f.dryRun {
		err = errors.New("use either --resume or --dry-run")
	}
	if err != nil {
		return cli.UsageError(cmd, err)
	}
	file, err := readFile(cmd.InOrStdin(), name, format)
	if err != nil {
		return err
	}
	path += "/" + url.PathEscape(topic) + "?format=" + string(format)
	if f.allRows {
		path += "&all_rows=true"
	}
	if resume {
		path, file = path+"&resume=true", append([]byte(f.salt+"\n"), file...)
	}
	return f.server.Upload(cmd.Context(), path, file, response)
}

func (f *flags) estimate(cmd *cobra.Command, topics []string) (*estimate, error) {
	found := new(estimate)
	switch err := f.send(cmd, view.PathErasureDryRun, topics[0], found); {
	case err != nil:
		return nil, err
	case found.Records == 0:
		return found, errNoMatch
	case len(found.Obstacles) > 0:
		return found, fmt.Errorf("the erasure could not finish: %s", found.Obstacles[0])
	}
	return found, nil
}

func (f *flags) order(cmd *cobra.Command, topics []string) (*erasure, error) {
	ordered := new(erasure)
	if err := f.send(cmd, view.PathErase, topics[0], ordered); err != nil {
		return nil, err
	}
	if !f.wait {
		return ordered, nil
	}
	return await(cmd, f.server, ordered)
}
