package topic

import (
	"context"
	"fmt"
	"io"
	"net/url"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
)

// topicStorage is the size and cost of a topic.
type topicStorage struct {
	view.HistoryUse
	Currency string `json:"currency"`
	// Lower bound on the first record's timestamp; -1 if there is no record or it is unknown.
	Oldest int64 `json:"oldest"`
	Newest int64 `json:"newest"`
}

// addStorage adds each topic's size and cost from firn's HTTP API. It ignores errors, because these details are
// optional.
func addStorage(client *cli.Session, server *cli.HTTPFlag, topics []topicDescription) {
	if server.Find(client) != nil {
		return
	}
	for i := range topics {
		var history view.TopicHistory
		ctx, cancel := context.WithTimeout(client.Ctx, optionalTimeout)
		err := server.Get(ctx, view.PathHistory+"/"+url.PathEscape(topics[i].Topic), &history)
		cancel()
		if err != nil || len(history.Silent) > 0 {
			return // give up, because each further topic could time out too
		}
		summary := &history.Summary
		topics[i].Storage = &topicStorage{HistoryUse: summary.Use, Oldest: summary.Oldest, Newest: summary.Newest}
		if history.Prices != nil {
			topics[i].Storage.Currency = history.Prices.Currency
		}
	}
}

func writeStorage(w io.Writer, s *topicStorage) {
	if s == nil {
		return
	}
	local, lag := human.Bytes(s.LocalBytes), human.Bytes(s.UploadLagBytes)
	if s.LocalBytes < 0 { // a partition has no leader
		local, lag = "unknown", "unknown"
	}
	fmt.Fprintf(w, "size: %s on the leaders' disks", local)
	if s.Objects > 0 || s.UploadLagBytes > 0 {
		fmt.Fprintf(w, ", %s in %s, %s to upload", human.Bytes(s.RemoteBytes),
			human.Count(int(s.Objects), "remote segment"), lag)
	}
	if s.Cost > 0 {
		fmt.Fprintf(w, "; %s a month", cli.Money(s.Cost, s.Currency))
	}
	fmt.Fprintln(w)
	if s.Oldest != -1 {
		fmt.Fprintf(w, "timestamps: %s to %s\n", cli.TimeText(s.Oldest), cli.TimeText(s.Newest))
	}
}
