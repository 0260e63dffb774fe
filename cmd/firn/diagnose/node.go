package diagnose

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/httpapi"
)

const unknownID = -1

// node holds the addresses of one node.
type node struct {
	id    int32
	kafka string          // empty unless it is a broker
	http  *httpapi.Client // nil if the address is unknown
}

func get(ctx context.Context, client *httpapi.Client, path string, timeout time.Duration) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return client.Fetch(ctx, path)
}

func getJSON(ctx context.Context, client *httpapi.Client, path string, into any) error {
	body, err := get(ctx, client, path, requestTimeout)
	if err != nil {
		return err
	}
	return json.Unmarshal(body, into)
}

// collectNode adds the files of one node. If it can get none, it records one gap for the whole directory.
func (c *collector) collectNode(ctx context.Context, dir string, n *node) {
	settings, settingsErr, httpErr := c.collectBroker(ctx, dir, n)
	if n.http != nil {
		var info view.NodeInfo
		if info, httpErr = c.collectHTTP(ctx, dir, n); len(info.Settings) > 0 {
			settings, settingsErr = info.Settings, nil
		}
	}
	if httpErr != nil && settings == nil {
		c.archive.lacks(gap{Path: dir, Reason: httpErr.Error()})
		return
	}
	if httpErr != nil {
		c.archive.lacks(gap{Path: dir + "(version, health, metrics, profiles)", Reason: httpErr.Error()})
	}
	c.archive.addJSON(dir+"settings.json", redactSettings(settings), settingsErr)
}

// collectBroker adds what the Kafka listener reports, and sets n.http if it is nil. noHTTP is why that failed.
func (c *collector) collectBroker(ctx context.Context, dir string, n *node) (
	settings []view.NodeSetting, noSettings, noHTTP error,
) {
	if n.kafka == "" {
		return nil, errors.New("the node's HTTP listener did not report them"),
			errors.New("only brokers advertise their HTTP listener: add this node's with --node-http HOST:PORT")
	}
	session, err := c.brokers.ConnectTo(ctx, n.kafka)
	if err != nil {
		return nil, err, err
	}
	defer session.Close()
	features, err := describeFeatures(session)
	c.archive.addJSON(dir+"features.json", features, err)
	if n.http == nil {
		var client httpapi.Client
		if client, noHTTP = c.server.ClientOfSeed(session); noHTTP == nil {
			n.http = &client
		}
	}
	name := strconv.Itoa(int(n.id))
	described, err := describeSettings(session, kmsg.ConfigResourceTypeBroker, name)
	return described[name], err, noHTTP
}

// collectHTTP adds what the HTTP listener reports. It returns an error if that is not the node's, or is unreachable.
func (c *collector) collectHTTP(ctx context.Context, dir string, n *node) (info view.NodeInfo, err error) {
	if _, err := get(ctx, n.http, "/healthz", requestTimeout); err != nil {
		return info, err
	}
	err = getJSON(ctx, n.http, view.PathNode, &info)
	if err == nil && n.id != unknownID && info.ID != n.id { // as behind a load balancer
		return view.NodeInfo{}, fmt.Errorf("node %d responds at its advertised address %s: add its own with --node-http",
			info.ID, n.http.Address)
	}
	version := info
	version.Settings = nil
	c.archive.addJSON(dir+"version.json", version, err)

	readiness := "the node at " + n.http.Address + " is ready"
	if err := n.http.Ready(ctx); err != nil {
		readiness = err.Error()
	}
	c.archive.add(dir+"readiness.txt", []byte(redactText(readiness)+"\n"), nil)

	c.collectProfiles(ctx, dir, n.http)
	metrics, err := get(ctx, n.http, "/metrics", requestTimeout)
	c.archive.add(dir+"metrics.txt", redactMetrics(metrics), err)

	var health view.Health
	err = getJSON(ctx, n.http, view.PathHealth, &health)
	redactHealth(&health)
	c.archive.addJSON(dir+"health.json", health, err)
	return info, nil
}

func (c *collector) collectProfiles(ctx context.Context, dir string, client *httpapi.Client) {
	var profiles view.NodeProfiles
	err := getJSON(ctx, client, view.PathNodeProfiles, &profiles)
	c.archive.add(dir+"goroutines.txt", []byte(profiles.Goroutines), err)
	heap, malformed := base64.StdEncoding.DecodeString(profiles.Heap)
	c.archive.add(dir+"heap.pprof", heap, cmp.Or(err, malformed))
	if c.cpuSeconds == 0 {
		return
	}
	cpu, err := get(ctx, client, "/debug/pprof/profile?seconds="+strconv.Itoa(c.cpuSeconds),
		time.Duration(c.cpuSeconds)*time.Second+requestTimeout)
	if errors.Is(err, httpapi.ErrNoRoute) {
		c.archive.lacks(gap{Path: dir + "cpu.pprof", Reason: "optional: needs firn.http.pprof=true", Optional: true})
		return
	}
	c.archive.add(dir+"cpu.pprof", cpu, err)
}
