package checkpoint

import (
	"context"
	"encoding/binary"
	"strings"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Address is the address of a broker's listener. A restore connects to it to check whether the cluster is still
// running.
type Address struct {
	Broker   kafka.BrokerID
	Listener string
	Protocol string // as in listener.security.protocol.map
	Host     string
	Port     int32
}

// TLS reports whether a connection starts with a TLS handshake.
func (a Address) TLS() bool { return strings.HasSuffix(a.Protocol, "SSL") }

func appendAddresses(dst []byte, addresses []Address) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(addresses)))
	for _, a := range addresses {
		dst = binary.AppendVarint(dst, int64(a.Broker))
		dst = command.AppendString(dst, a.Listener)
		dst = command.AppendString(dst, a.Protocol)
		dst = command.AppendString(dst, a.Host)
		dst = binary.AppendVarint(dst, int64(a.Port))
	}
	return dst
}

func readAddresses(c *command.Cursor) []Address {
	const minBytes = 5
	return list(c, minBytes, func(c *command.Cursor) Address {
		return Address{Broker: c.Broker(), Listener: c.String(), Protocol: c.String(), Host: c.String(), Port: c.Int32()}
	})
}

// addresses returns Root.Addresses for the next checkpoint. It includes fenced brokers, because they may come back.
func (w *Writer) addresses(img *image.Image) (all []Address) {
	if w.options.Hosts == nil {
		return nil
	}
	if !w.options.Serving() {
		return w.newest().Addresses
	}
	for _, broker := range img.Brokers {
		for _, listener := range broker.Listeners {
			hosts := []string{listener.Host}
			if listener.Host == "" {
				hosts = w.options.Hosts(listener.Name)
			}
			for _, host := range hosts {
				all = append(all, Address{
					Broker: broker.ID, Listener: listener.Name, Protocol: listener.Protocol, Host: host, Port: listener.Port,
				})
			}
		}
	}
	return all
}

// NewestRoot returns a cluster's newest intact checkpoint root, even if its shards are lost. The root holds the
// brokers' addresses. The result has only the cluster id if no root is intact, or if the newest intact one is in a
// newer format.
func NewestRoot(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) (*Root, error) {
	s := &salvage{bucket: bucket, cluster: cluster}
	if err := s.readRoots(ctx); err != nil && !isUnreadable(err) {
		return nil, err
	}
	if len(s.roots) == 0 {
		return &Root{ClusterID: cluster}, nil
	}
	return s.roots[0], nil
}
