package restore

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/buildinfo"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/tagged"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/channel"
	"github.com/firnlog/firn/tiering/checkpoint"
)

const (
	// askTimeout limits the check whether the old cluster's brokers are still running.
	askTimeout = 2 * time.Second
	// maxAsked limits the concurrent connections that probe the old cluster's brokers. It covers 128 brokers with two
	// listeners each.
	maxAsked = 256
	// maxVersionsBytes limits the size of an ApiVersions response. Real responses are much smaller.
	maxVersionsBytes = 64 << 10
)

var errStillRunning = errors.New("still running")

// checkStopped rejects a restore that would take the bucket from a running cluster. Force overrides that, except in a
// drill.
func (r *restoration) checkStopped(ctx context.Context) error {
	if r.options.DryRun || r.options.Force && !r.drill {
		return nil
	}
	roots, err := r.losingRoots(ctx)
	if err != nil {
		return err
	}
	if !r.drill {
		return askClusters(ctx, &r.files, "if this store is the one that it uses, a restore would stop its uploads: "+
			"stop it first, or rehearse with --dry-run or `firn serve --attach`; if this store is a copy, add --drill", roots...)
	}
	for _, root := range roots {
		if err := r.checkCopy(ctx, root); err != nil {
			return err
		}
	}
	return nil
}

// askClusters probes the broker addresses in the given checkpoints. If one of those brokers is still running, it
// returns an error that ends with advice.
func askClusters(ctx context.Context, files *base.Options, advice string, roots ...*checkpoint.Root) error {
	asking, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	err := askBrokers(asking, files, kafka.UUID{}, roots, func(found responder) error { return found.running })
	if err != nil {
		return fmt.Errorf("%w; %s", err, advice)
	}
	return ctx.Err()
}

// responder is a broker of an old cluster that is still running.
type responder struct {
	running  error // errStillRunning, with the broker's address
	sighting tagged.Sighting
}

// askBrokers calls responds, concurrently, for each broker of the given checkpoints that responds before ctx ends. It
// stops at the first error of responds. Unless probe is zero, the brokers also look for that probe in their store.
func askBrokers(ctx context.Context, files *base.Options, probe kafka.UUID, roots []*checkpoint.Root,
	responds func(responder) error,
) error {
	// Ignore the error: a restore needs the node's TLS keys only to probe listeners that require a client certificate.
	channels, _ := channel.Open(slog.New(slog.DiscardHandler), prometheus.NewRegistry(), files.Config)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxAsked)
	for _, root := range roots {
		if len(root.Addresses) == 0 {
			files.Logger.Warn("taking over a cluster that may still be running: its checkpoint has no addresses to ask",
				"cluster", root.ClusterID.Hex(), "feature_level", root.FeatureLevel)
		}
		for _, address := range root.Addresses {
			group.Go(func() error {
				if found := askBroker(ctx, files, root.ClusterID, probe, address, channels); found.running != nil {
					return responds(found)
				}
				return nil
			})
		}
	}
	return group.Wait()
}

// losingRoots returns the checkpoints of the clusters that the restore replaces. It returns none if the new cluster
// already owns the old cluster's objects.
func (r *restoration) losingRoots(ctx context.Context) ([]*checkpoint.Root, error) {
	owner, err := checkpoint.Owner(ctx, r.bucket, r.plan.Cluster)
	if err != nil || owner == r.cluster {
		return nil, err
	}
	roots := []*checkpoint.Root{&r.plan.Checkpoint}
	if owner == r.plan.Cluster || r.options.TakeOver.IsZero() {
		return roots, nil
	}
	root, err := checkpoint.NewestRoot(ctx, r.bucket, owner)
	// Without a checkpoint, the owner's restore has not finished, so it has no brokers to probe.
	if err != nil || root.ID.IsZero() {
		return roots, err
	}
	return append(roots, root), nil
}

// askBroker probes address, and returns the zero responder unless the expected broker of cluster is running there.
func askBroker(ctx context.Context, files *base.Options, cluster, probe kafka.UUID, address checkpoint.Address,
	channels *channel.Channels,
) (found responder) {
	hostPort := net.JoinHostPort(address.Host, strconv.Itoa(int(address.Port)))
	raw, err := files.Network.Dial(ctx, hostPort)
	if err != nil {
		return found // a lost broker is unreachable
	}
	hangUp := func() { _ = raw.Close() }
	defer hangUp()
	defer context.AfterFunc(ctx, hangUp)()
	conn := raw
	if address.TLS() {
		// Skip certificate verification: the request contains no secret, and a forged response can only make the restore
		// fail.
		config := &tls.Config{ServerName: address.Host, InsecureSkipVerify: true} //nolint:gosec // see above
		if store := channels.Store(address.Listener); store != nil {
			own := store.Client()
			config.Certificates, config.GetClientCertificate = own.Certificates, own.GetClientCertificate
		}
		conn = tls.Client(raw, config)
	}
	switch response, err := askVersions(conn, cluster, probe, address.Broker); {
	case response != nil && recordsAddresses(response):
		found.running = fmt.Errorf("cluster %s is %w: broker %d responds at %s", cluster.Hex(), errStillRunning,
			address.Broker, hostPort)
		found.sighting = tagged.SightingIn(response)
	case err != nil && !errors.Is(ctx.Err(), context.Canceled):
		files.Logger.Warn("failed to identify the process at an address of the old cluster, which may still be running",
			"broker", address.Broker, "address", hostPort, "err", err)
	}
	return found
}

// askVersions sends the ids of a cluster and a broker in an ApiVersions v5 request, which needs no authentication and
// is rejected if they do not match (KIP-1242). It returns nil for a rejection.
func askVersions(conn io.ReadWriter, cluster, probe kafka.UUID, broker kafka.BrokerID) (
	*kmsg.ApiVersionsResponse, error,
) {
	request := kmsg.NewPtrApiVersionsRequest()
	request.Version, request.ClusterID, request.NodeID = 5, new(cluster.String()), int32(broker)
	request.ClientSoftwareName, request.ClientSoftwareVersion = "firn-restore", buildinfo.Release
	if !probe.IsZero() {
		tagged.AskProbe(request, probe)
	}
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID("firn-restore"))
	if _, err := conn.Write(formatter.AppendRequest(nil, request, 0)); err != nil {
		return nil, err
	}
	var header [8]byte // size and correlation id
	if _, err := io.ReadFull(conn, header[:]); err != nil {
		return nil, err
	}
	size := int64(binary.BigEndian.Uint32(header[:])) - 4
	if size < 2 || size > maxVersionsBytes {
		return nil, errors.New("it does not use the Kafka protocol")
	}
	body := make([]byte, size)
	// The body starts with the error code.
	if _, err := io.ReadFull(conn, body); err != nil || binary.BigEndian.Uint16(body) != 0 {
		return nil, err
	}
	response := &kmsg.ApiVersionsResponse{Version: request.Version}
	if err := response.ReadFrom(body); err != nil {
		return nil, err
	}
	return response, nil
}

// recordsAddresses reports whether a broker is at feature level 10 or above, as the old cluster was, since it recorded
// its addresses. A broker at a lower level belongs to another cluster, and may have ignored the ids in the request.
func recordsAddresses(response *kmsg.ApiVersionsResponse) bool {
	return slices.ContainsFunc(response.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
		return f.Name == command.Feature && f.MaxVersionLevel >= feature.GuardedRestore
	})
}
