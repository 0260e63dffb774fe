package produce

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/tagged"
)

// linkPollInterval is how often a stalled producer checks whether its topic is linked and waiting for a promotion.
const linkPollInterval = 500 * time.Millisecond

// awaitPromotion watches for records that are blocked because their topic is a link's read-only copy. It then prints a
// note and, unless --timeout was set, suspends the timeout until the topic is promoted. It returns when ctx is done.
func (d *delivery) awaitPromotion(ctx context.Context) {
	var acknowledged int64
	for retry.Sleep(ctx, linkPollInterval) == nil {
		d.mu.Lock()
		waiting := d.outstanding > 0 && d.summary.Records == acknowledged
		acknowledged = d.summary.Records
		d.mu.Unlock()
		var reason *string
		if waiting {
			reason = d.linkedReason(ctx)
		}
		before := d.rejected.linked.Swap(reason)
		if reason == nil {
			continue
		}
		if before == nil {
			d.note("waiting: " + *reason)
		}
		d.mu.Lock()
		if d.outstanding > 0 && !d.request.hasTimeout {
			d.stalled.Reset(d.request.Timeout)
		}
		d.mu.Unlock()
	}
}

// linkedReason returns a message if a destination topic is read-only because a link is copying it. It returns nil if
// there is no such topic or the Metadata request fails.
func (d *delivery) linkedReason(ctx context.Context) *string {
	request := kmsg.NewPtrMetadataRequest()
	for _, name := range d.limits.Topics() {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	tagged.Ask(&request.UnknownTags)
	response, err := request.RequestWith(ctx, d.client.Client)
	if err != nil {
		return nil
	}
	for _, topic := range response.Topics {
		if link := tagged.LinkIn(&topic); link != "" && topic.Topic != nil {
			return new(fmt.Sprintf("topic %s is a read-only copy until `firn link promote %s`", *topic.Topic,
				cli.Printable(link)))
		}
	}
	return nil
}
