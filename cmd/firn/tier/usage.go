package tier

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
)

// usagePageSize is the largest page that the HTTP API serves.
const usagePageSize = 1000

// clusterUsage is the result of `tier usage`: all pages of a view.History.
type clusterUsage struct {
	Topics   []view.HistoryRow  `json:"topics"`
	Untiered int                `json:"untiered"`
	Total    view.HistoryUse    `json:"total"`
	Prices   *view.Prices       `json:"prices"`
	Requests view.StoreRequests `json:"requests"`
	Bill     *view.Bill         `json:"bill,omitempty"`
	Silent   []int32            `json:"silent"`
}

// topicUsage is the result of `tier usage TOPIC`: a view.TopicHistory without the console's actions.
type topicUsage struct {
	Summary   view.HistoryRow     `json:"summary"`
	Months    []view.HistoryMonth `json:"months"`
	Savings   []saving            `json:"savings"`
	Estimated bool                `json:"estimated"`
	Prices    *view.Prices        `json:"prices"`
	Silent    []int32             `json:"silent"`
	Advice    *view.PackAdvice    `json:"advice"`
}

// saving is view.Saving with the retention as a JSON number.
type saving struct {
	RetentionMs int64   `json:"retention_ms"`
	Objects     int64   `json:"objects"`
	Bytes       int64   `json:"bytes"`
	Cost        float64 `json:"cost"`
}

func usageCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "usage [TOPIC]",
		Short: "Show the size and cost of tiered topics",
		Long: "Show the size of each tiered topic in the bucket and on its leaders' disks. With a topic, also show its\n" +
			"remote segments by month, and what a shorter retention or another compression would save.\n\n" +
			"Costs appear if the brokers have firn.console.prices. They are for a month at the current size and\n" +
			"the usual rate of requests, and one-time work such as a backfill counts once. The total has storage,\n" +
			"requests and minimum storage times. It omits the files and requests of tables.",
		Args: cli.Takes(cobra.MaximumNArgs(1)),
	}
	server := cli.AddHTTPFlag(cmd)
	return cli.PrintEither(cmd, func(args []string) bool { return len(args) > 0 },
		func(cmd *cobra.Command, _ []string) (*clusterUsage, error) { return readUsage(cmd.Context(), server) },
		func(cmd *cobra.Command, args []string) (*topicUsage, error) {
			var h view.TopicHistory
			if err := server.Get(cmd.Context(), view.PathHistory+"/"+url.PathEscape(args[0]), &h); err != nil {
				return nil, err
			}
			usage := &topicUsage{
				Summary: h.Summary, Months: h.Months, Savings: []saving{}, Estimated: h.Estimated, Prices: h.Prices,
				Silent: h.Silent,
			}
			for _, one := range h.Savings {
				usage.Savings = append(usage.Savings, saving(one))
			}
			usage.Advice = readAdvice(cmd, server, &h.Summary)
			return usage, nil
		})
}

// readAdvice is optional, because it needs the bucket and the right to read the topic.
func readAdvice(cmd *cobra.Command, server *cli.HTTPFlag, topic *view.HistoryRow) *view.PackAdvice {
	var estimate view.PackEstimate
	if topic.Use.Objects == 0 {
		return nil
	}
	path := view.PathPack + "/" + url.PathEscape(topic.Name) + "/estimate?advice=only"
	if err := server.Get(cmd.Context(), path, &estimate); err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "note: the producers' compression was not checked: %v\n", err)
	}
	return estimate.Advice
}

func readUsage(ctx context.Context, server *cli.HTTPFlag) (*clusterUsage, error) {
	topics := []view.HistoryRow{}
	for number := 1; ; number++ {
		var h view.History
		path := fmt.Sprintf("%s?size=%d&page=%d", view.PathHistory, usagePageSize, number)
		if err := server.Get(ctx, path, &h); err != nil {
			return nil, err
		}
		// A different page number means that deletions shortened the list, and the server repeated an earlier page.
		if h.Page.Number == number {
			topics = append(topics, h.Topics...)
		}
		if number*usagePageSize >= h.Page.Total {
			return &clusterUsage{
				Topics: topics, Untiered: h.Untiered, Total: h.Total, Prices: h.Prices, Requests: h.Requests, Silent: h.Silent,
				Bill: h.Bill,
			}, nil
		}
	}
}

// pricedTable is a text table that gains a final column of monthly costs if prices is not nil.
type pricedTable struct {
	prices *view.Prices
	rows   [][]string
}

func (t *pricedTable) add(cost float64, cells ...string) {
	if t.prices != nil {
		cells = append(cells, cli.Money(cost, t.prices.Currency))
	}
	t.rows = append(t.rows, cells)
}

func (t *pricedTable) write(w io.Writer, header ...string) error {
	if t.prices != nil {
		header = append(header, "PER MONTH")
	}
	return cli.Table(w, header, t.rows)
}

func writeUsage(w io.Writer, prices *view.Prices, silent []int32, topics ...view.HistoryRow) error {
	table := pricedTable{prices: prices}
	known := func(bytes int64) string {
		if bytes < 0 {
			return "-"
		}
		return human.Bytes(bytes)
	}
	for i := range topics {
		t := &topics[i]
		table.add(t.Use.Cost, t.Name, human.Bytes(t.Use.RemoteBytes), cli.Decimal(t.Use.Objects),
			known(t.Use.LocalBytes), known(t.Use.UploadLagBytes), cli.TimeText(t.Oldest))
	}
	err := table.write(w, "TOPIC", "REMOTE", "OBJECTS", "LOCAL", "TO UPLOAD", "OLDEST")
	if bytes := topics[len(topics)-1].Use.IndexBytes; bytes > 0 { // the last row is the total, or the only topic
		fmt.Fprintf(w, "note: indexes take another %s\n", human.Bytes(bytes))
	}
	if len(silent) > 0 {
		fmt.Fprintf(w, "note: the figures are incomplete, because these brokers did not respond: %s\n", cli.JoinIDs(silent))
	}
	return err
}

func (u *clusterUsage) WriteText(w io.Writer) error {
	total := view.HistoryRow{Name: "(total)", Use: u.Total, Oldest: -1}
	if u.Bill != nil {
		total.Use.Cost = u.Bill.Total
	}
	err := writeUsage(w, u.Prices, u.Silent, append(slices.Clip(u.Topics), total)...)
	fmt.Fprintln(w)
	u.writeBill(w)
	if u.Requests.Early {
		fmt.Fprintln(w, "note: a broker has run for less than two hours, so only its requests so far are counted")
	}
	if u.Untiered > 0 {
		fmt.Fprintf(w, "This omits %s without tiered storage: see `firn topic describe`.\n", human.Count(u.Untiered, "topic"))
	}
	return err
}

// writeBill itemizes the total. Without prices, it shows only the requests.
func (u *clusterUsage) writeBill(w io.Writer) {
	if b := u.Bill; b != nil {
		money := func(amount float64) string { return cli.Money(amount, u.Prices.Currency) }
		fmt.Fprintf(w, "The total is the bill for a month, without the files and requests of tables:\n"+
			"  storage: %s for %s, including the backup and deleted topics\n"+
			"  requests: %s for %.0f writes and %.0f reads\n"+
			"  minimum storage times: %s\n",
			money(b.Storage), human.Bytes(b.Bytes), money(b.Requests), b.Writes, b.Reads, money(b.MinimumTime))
		return
	}
	fmt.Fprintf(w, "The brokers send %.0f write and %.0f read requests a month.\n"+
		"Set firn.console.prices to see costs.\n", u.Requests.Writes, u.Requests.Reads)
}

func (u *topicUsage) WriteText(w io.Writer) error {
	const dayMs = 24 * 60 * 60 * 1000
	if err := writeUsage(w, u.Prices, u.Silent, u.Summary); err != nil || len(u.Months) == 0 {
		return err
	}
	if u.Advice != nil {
		fmt.Fprintln(w, describeAdvice(u.Summary.Name, u.Advice))
	}
	if u.Estimated {
		fmt.Fprintln(w, "note: the figures below are estimates, because the history is long")
	}
	months, savings := pricedTable{prices: u.Prices}, pricedTable{prices: u.Prices}
	for _, m := range u.Months {
		months.add(m.Cost, m.Month, human.Bytes(m.Bytes), cli.Decimal(m.Objects))
	}
	for _, s := range u.Savings {
		if s.Objects > 0 {
			savings.add(s.Cost, cli.Decimal(s.RetentionMs/dayMs)+"d", human.Bytes(s.Bytes), cli.Decimal(s.Objects))
		}
	}
	fmt.Fprintln(w)
	if err := months.write(w, "MONTH", "REMOTE", "OBJECTS"); err != nil || len(savings.rows) == 0 {
		return err
	}
	fmt.Fprintln(w)
	return savings.write(w, "RETENTION", "WOULD SAVE", "OBJECTS")
}
