package erase

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/query/term"
	"github.com/firnlog/firn/tiering/erase/keylist"
)

// maxFileBytes limits the key file, which is held in memory. It allows 250 bytes per key at the maximum key count.
const maxFileBytes = 512 << 20

var errNoMatch = errors.New("no record matches the file: check the topic, and that its lines are exactly as in the " +
	"records (--key-encoding for binary keys)")

type flags struct {
	keys, encoding, offsets            string
	values, valueEncoding, undecodable string
	fields, headers, unrelated         []string
	salt                               string // of --resume: what an erasure printed when it was started
	dryRun, wait, allRows              bool
	eraseShared, allowNoMatch          bool
	server                             *cli.HTTPFlag
}

// Command is `firn erase`.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "erase TOPIC... {--keys FILE | --values FILE | --offsets FILE}",
		Short: "Permanently remove records from topics, by key, field, header or offset",
		Long: "Remove records from tiered topics: from the bucket and its object versions, all replicas and caches,\n" +
			"and each topic's table. Other records keep their offsets. There is no prompt and no undo.\n" +
			"The command returns when the order is stored. With --dry-run or --wait, the exit status is 1 if no\n" +
			"record matches.\n\n" +
			"--values first reads the topics, and is refused if nothing can match. --offsets reads the partitions of\n" +
			"a compacted topic. If the order is refused for one topic, nothing is erased from any.",
		Example: "  echo N14228 >aircraft.txt\n" +
			"  firn erase flights --keys aircraft.txt --dry-run\n" +
			"  firn erase flights --field tail --values aircraft.txt --wait    # takes over 15 minutes",
		Args: cli.Takes(cobra.MinimumNArgs(1)),
	}
	f, set := &flags{server: cli.AddHTTPFlag(cmd)}, cmd.Flags()
	set.Func("keys", "`FILE` with one key on each line; - is standard input", once(&f.keys))
	cli.AddKeyEncodingFlag(cmd, &f.encoding)
	set.Func("values", "`FILE` with one value of a --field or --header on each line; - is standard input", once(&f.values))
	set.StringArrayVar(&f.fields, "field", nil, "`PATH` of a field that has the values, such as customer.id; repeatable")
	set.StringArrayVar(&f.headers, "header", nil, "`NAME` of a header that has the values; repeatable")
	set.StringVar(&f.valueEncoding, "value-encoding", "text", "`ENCODING` of the values of headers, as for keys")
	set.StringVar(&f.undecodable, "undecodable", "", "`CHOICE` for doubtful records, which a dry run lists: erase or keep")
	set.StringArrayVar(&f.unrelated, "unrelated-field", nil,
		"`PATH` of a field that schemas link to a --field, but that has other ids; repeatable")
	set.BoolVar(&f.eraseShared, "erase-shared", false,
		"also erase the change events by which a row has passed to another person; a table keeps that row")
	set.BoolVar(&f.allowNoMatch, "allow-no-match", false, "with --values, start the erasure even if no record matches")
	set.Func("offsets", "`FILE` with one PARTITION:OFFSET on each line; - is standard input", once(&f.offsets))
	set.BoolVar(&f.allRows, "all-rows", false,
		"with --offsets, also remove the table's rows of an earlier topic or of lost records at those offsets")
	set.BoolVar(&f.dryRun, "dry-run", false, "count the records and check the bucket's permissions, but erase nothing")
	set.BoolVar(&f.wait, "wait", false, "wait until the erasure is done, and print its receipt")
	set.StringVar(&f.salt, "resume", "", "continue the erasure that printed this `SALT`, if its key list is lost")
	cli.CompleteFlag(cmd, "value-encoding", records.KeyEncodings()...)
	cli.CompleteFlag(cmd, "undecodable", "erase", "keep")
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

// check returns the first contradiction among the flags.
func (f *flags) check(topics int, resume bool) error {
	files := slices.DeleteFunc([]string{f.keys, f.values, f.offsets}, func(name string) bool { return name == "" })
	encodings := records.KeyEncodings()
	choices := " must be one of " + strings.Join(encodings, ", ")
	for _, rule := range []struct {
		broken bool
		text   string
	}{
		{len(files) != 1, "use either --keys FILE, --values FILE or --offsets FILE"},
		{f.values != "" && f.terms() == nil, "--values requires --field PATH or --header NAME"},
		{f.values == "" && f.terms() != nil, "--field and --header require --values FILE"},
		{f.allRows && f.offsets == "", "--all-rows requires --offsets"},
		{topics > 1 && f.offsets != "", "offsets belong to one topic: erase from each topic with its own file"},
		{f.dryRun && f.wait, "--dry-run starts nothing to wait for: omit --wait"},
		{f.dryRun && resume, "use either --resume or --dry-run"},
		{!slices.Contains(encodings, f.encoding), "--key-encoding" + choices},
		{f.encoding != "text" && f.keys == "", "--key-encoding requires --keys"},
		{!slices.Contains(encodings, f.valueEncoding), "--value-encoding" + choices},
		{f.valueEncoding != "text" && (f.headers == nil || f.fields != nil), "--value-encoding is only for --header"},
		{!slices.Contains([]string{"", "erase", "keep"}, f.undecodable), "--undecodable must be erase or keep"},
		{f.undecodable != "" && f.fields == nil, "--undecodable requires --field"},
		{(f.unrelated != nil || f.eraseShared) && f.fields == nil, "--unrelated-field and --erase-shared require --field"},
		{f.allowNoMatch && f.values == "", "--allow-no-match requires --values"},
	} {
		if rule.broken {
			return errors.New(rule.text)
		}
	}
	return f.checkTerms()
}

func (f *flags) checkTerms() error {
	for _, text := range f.terms() {
		if _, err := term.Parse(text); err != nil {
			return err
		}
	}
	if strings.Contains(strings.Join(f.headers, ""), "=") { // the receipt would keep the value
		return errors.New("--header takes only a name here: put the values into the file")
	}
	_, err := keylist.ParseUnrelated(f.unrelated, f.terms())
	return err
}

func (f *flags) terms() (terms []string) {
	for _, path := range f.fields {
		terms = append(terms, term.FieldPrefix+path)
	}
	for _, name := range f.headers {
		terms = append(terms, term.HeaderPrefix+name)
	}
	return terms
}

// input returns the name and format of the file.
func (f *flags) input() (string, keylist.Format) {
	switch {
	case f.keys != "":
		return f.keys, keylist.Format(f.encoding)
	case f.values != "":
		return f.values, keylist.Format(f.valueEncoding)
	}
	return f.offsets, keylist.Offsets
}

// readFile reads a file of keys, offsets or the values of terms, and validates it as the broker would.
func readFile(in io.Reader, name string, format keylist.Format, terms []string) (_ []byte, err error) {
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
	in = io.TeeReader(io.LimitReader(in, maxFileBytes+1), &content)
	if terms == nil {
		_, _, err = keylist.Read(in, format, nil)
	} else {
		_, _, err = keylist.ReadValues(in, format, terms, "")
	}
	if content.Len() > maxFileBytes {
		err = fmt.Errorf("it is larger than %s: split it", human.Bytes(maxFileBytes))
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	return content.Bytes(), nil
}

// send uploads the file. The response goes into one if there is one topic, and otherwise into several.
func (f *flags) send(cmd *cobra.Command, path string, topics []string, one, several any) error {
	resume := cmd.Flags().Changed("resume") // --resume with an empty value must not start a new erasure
	if err := f.check(len(topics), resume); err != nil {
		return cli.UsageError(cmd, err)
	}
	name, format := f.input()
	file, err := readFile(cmd.InOrStdin(), name, format, f.terms())
	if err != nil {
		return err
	}
	query := url.Values{"format": {string(format)}, "field": f.fields, "header": f.headers, "unrelated_field": f.unrelated}
	if f.undecodable != "" {
		query.Set("undecodable", f.undecodable)
	}
	switches := map[string]bool{"all_rows": f.allRows, "erase_shared": f.eraseShared, "allow_no_match": f.allowNoMatch}
	for name, isSet := range switches {
		if isSet {
			query.Set(name, "true")
		}
	}
	if resume {
		query.Set("resume", "true")
		file = append([]byte(f.salt+"\n"), file...)
	}
	if len(topics) == 1 {
		return f.server.Upload(cmd.Context(), path+"/"+url.PathEscape(topics[0])+"?"+query.Encode(), file, one)
	}
	query["topic"] = topics
	return f.server.Upload(cmd.Context(), path+"?"+query.Encode(), file, several)
}

func (f *flags) estimate(cmd *cobra.Command, topics []string) (*estimate, error) {
	found := new(estimate)
	var all view.ErasureEstimates
	if err := f.send(cmd, view.PathErasureDryRun, topics, found, &all); err != nil {
		return nil, err
	}
	if len(topics) > 1 {
		found = sumOf(all)
	}
	switch {
	case found.Refusal != "":
		return found, fmt.Errorf("the order would be refused: %s", found.Refusal)
	case len(found.Obstacles) > 0:
		return found, fmt.Errorf("the erasure could not finish now: %s", found.Obstacles[0])
	case found.Records == 0 && f.values == "": // for values, the node has decided
		return found, errNoMatch
	}
	return found, nil
}

func (f *flags) order(cmd *cobra.Command, topics []string) (_ *order, err error) {
	ordered := new(order)
	var several view.ErasureOrder
	if err := f.send(cmd, view.PathErase, topics, ordered, &several); err != nil {
		return nil, err
	}
	ordered.Erasures = several.Erasures
	if f.wait {
		err = await(cmd, f.server, ordered.each()...)
	}
	if f.allowNoMatch && errors.Is(err, errNoMatch) {
		err = nil
	}
	if len(several.Failures) > 0 {
		err = fmt.Errorf("repeat the command for the topics that have failed: %s", strings.Join(several.Failures, "; "))
	}
	return ordered, err
}
