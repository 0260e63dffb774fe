package tier

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"iter"
	"net/url"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
)

// tierObjects is the result of `tier ls`, or one page of it.
type tierObjects struct {
	Topic   string           `json:"topic"`
	TopicID string           `json:"topic_id"`
	Entries []view.TierEntry `json:"entries"`
}

func listCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ls TOPIC",
		Short: "List the remote segments of a topic",
		Args:  cli.Takes(cobra.ExactArgs(1)),
	}
	server := cli.AddHTTPFlag(cmd)
	partitions := cmd.Flags().Int32SliceP("partitions", "p", nil, "list only these partitions")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*tierObjects, error) {
		write := writeTextPages
		if cmd.Flag("format").Value.String() == cli.FormatJSON {
			write = writeJSONPages
		}
		// The list may not fit into memory, so each page is printed when it arrives.
		return nil, write(cmd.OutOrStdout(), objectPages(cmd.Context(), server, args[0], *partitions))
	})
}

// objectPages yields the pages of a topic's remote segments. It always yields at least one page or an error.
func objectPages(ctx context.Context, server *cli.HTTPFlag, topic string, partitions []int32,
) iter.Seq2[*tierObjects, error] {
	return func(yield func(*tierObjects, error) bool) {
		query := url.Values{"limit": {strconv.Itoa(view.MaxTierEntries)}}
		for _, partition := range partitions {
			query.Add("partition", strconv.Itoa(int(partition)))
		}
		for id := ""; ; {
			var page view.TierObjects
			err := server.Get(ctx, view.PathTier+"/"+url.PathEscape(topic)+"?"+query.Encode(), &page)
			if err == nil && id != "" && page.TopicID != id {
				err = fmt.Errorf("topic %s was replaced while it was listed", topic)
			}
			if err != nil {
				yield(nil, err)
				return
			}
			if !yield(&tierObjects{page.Topic, page.TopicID, page.Entries}, nil) || page.Next == "" {
				return
			}
			id = page.TopicID
			query.Set("from", page.Next)
		}
	}
}

// writeJSONPages streams all pages as one JSON document, identical to cli.WriteJSON's output for a single page holding
// all entries. After an error, the document is left incomplete.
func writeJSONPages(w io.Writer, pages iter.Seq2[*tierObjects, error]) error {
	const end = "\n  ]\n}\n"
	var head *tierObjects
	started := false
	for page, err := range pages {
		if err != nil {
			return err
		}
		head = page
		if len(page.Entries) == 0 {
			continue
		}
		var buffer bytes.Buffer
		if err := cli.WriteJSON(&buffer, page); err != nil {
			return err
		}
		text := bytes.TrimSuffix(buffer.Bytes(), []byte(end))
		if started {
			_, entries, _ := bytes.Cut(text, []byte("[\n"))
			text = append([]byte(",\n"), entries...)
		}
		if _, err := w.Write(text); err != nil {
			return err
		}
		started = true
	}
	if !started {
		return cli.WriteJSON(w, tierObjects{head.Topic, head.TopicID, []view.TierEntry{}})
	}
	_, err := io.WriteString(w, end)
	return err
}

// writeTextPages writes one table, whose columns are aligned within each page.
func writeTextPages(w io.Writer, pages iter.Seq2[*tierObjects, error]) error {
	write := (*tierObjects).WriteText
	for page, err := range pages {
		if err == nil {
			err = write(page, w)
		}
		if err != nil {
			return err
		}
		write = (*tierObjects).writeRows
	}
	return nil
}

// WriteText prints the entries as a table with a header. writeTextPages uses it only for the first page.
func (o *tierObjects) WriteText(w io.Writer) error {
	return cli.Table(w, []string{"PARTITION", "START", "END", "EPOCH", "BYTES", "NEWEST", "KEY"}, o.rows())
}

func (o *tierObjects) writeRows(w io.Writer) error {
	if rows := o.rows(); len(rows) > 0 {
		return cli.Table(w, rows[0], rows[1:])
	}
	return nil
}

func (o *tierObjects) rows() [][]string {
	rows := make([][]string, 0, len(o.Entries))
	for _, entry := range o.Entries {
		newest := "-"
		if entry.MaxTimestamp >= 0 {
			newest = time.UnixMilli(entry.MaxTimestamp).UTC().Format(time.RFC3339)
		}
		rows = append(rows, []string{strconv.Itoa(int(entry.Partition)), cli.Decimal(entry.BaseOffset),
			cli.Decimal(entry.EndOffset), strconv.Itoa(int(entry.LeaderEpoch)), human.Bytes(entry.Bytes), newest, entry.Key})
	}
	return rows
}
