package api

import (
	"context"
	"fmt"
	"net"
	"strings"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

// linkedEnds collects the partitions of linked topics whose latest offset a ListOffsets request asks for, to check
// whether they lag behind the link's source cluster.
type linkedEnds struct {
	client    string // identifies the client across connections
	compacted map[kafka.TopicPartition]bool
}

func (l *linkedEnds) add(req *wire.Request, p *replica.Partition) {
	if !p.Linked() || inspectsCopy(req.ClientID) {
		return
	}
	if l.compacted == nil {
		host, _, _ := net.SplitHostPort(fmt.Sprint(req.Conn.Remote))
		l.client, l.compacted = fmt.Sprintf("%s %.256s", host, req.ClientID), map[kafka.TopicPartition]bool{}
		req.Conn.BeforeWait()
	}
	l.compacted[p.TopicPartition()] = p.Config().CleanupCompact
}

func (l *linkedEnds) behind(ctx context.Context, h *Handlers) map[kafka.TopicPartition]bool {
	if l.compacted == nil {
		return nil
	}
	return h.options.BehindSource(ctx, l.client, l.compacted)
}

// inspectsCopy reports whether a client id belongs to firn's commands, console, links or brokers. These get a linked
// partition's actual end offset, even while it is behind its source.
func inspectsCopy(clientID string) bool {
	return clientID == "firn" || clientID == ConsoleClientID || strings.HasPrefix(clientID, "firn-link-") ||
		namesBroker(clientID)
}
