package routes

import (
	"bytes"
	"encoding/base64"
	"errors"
	"net/http"
	"runtime"
	"runtime/pprof"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/buildinfo"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// Node serves the routes about the node itself, from which `firn diagnose` builds its archive. They need no other node.
type Node struct {
	ID     kafka.BrokerID
	Image  func() *image.Image
	Layers func(*image.Image) settings.BrokerLayers
	PProf  bool // firn.http.pprof
}

// Routes returns the routes of view.PathNode and view.PathNodeProfiles.
func (n Node) Routes() []call.Route {
	return []call.Route{
		{
			Pattern: "GET " + view.PathNode, Permission: call.DescribeCluster, Handler: call.JSON(n.info),
			Description: "Returns the [NodeInfo] of this node.",
		},
		{
			Pattern: "GET " + view.PathNodeProfiles, Permission: call.AlterCluster, Handler: call.JSON(n.profiles),
			Description: "Returns the [NodeProfiles] of this node. A read-only listener needs `firn.http.pprof=true`.",
		},
	}
}

func (n Node) info(_ *http.Request, c *call.Caller) (view.NodeInfo, error) {
	img, build := n.Image(), buildinfo.Current()
	info := view.NodeInfo{
		ID: int32(n.ID), ClusterID: img.ClusterID.String(), Version: build.Version, Revision: build.Revision,
		Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH, CPUs: runtime.GOMAXPROCS(0),
		Settings: []view.NodeSetting{},
	}
	// Anyone can reach a read-only listener, even if the Kafka listeners require authentication.
	if c.Change(access.DescribeConfigs, acl.Cluster()).Allowed {
		for _, entry := range settings.DescribeBroker(n.Layers(img)) {
			info.Settings = append(info.Settings, view.NodeSetting{
				Name: entry.Name, Value: entry.Value, Source: kmsg.ConfigSource(entry.Source).String(),
			})
		}
	}
	return info, nil
}

// profiles does not require firn.http.pprof, because the restart that sets it would end the state to be diagnosed.
func (n Node) profiles(_ *http.Request, c *call.Caller) (view.NodeProfiles, error) {
	if may := c.Change(access.Alter, acl.Cluster()); !may.Allowed && !n.PProf {
		return view.NodeProfiles{}, call.Reject(http.StatusForbidden, "%s", may.Why)
	}
	var goroutines, heap bytes.Buffer
	// Level 2 would print the arguments of functions, which can be parts of records.
	err := errors.Join(pprof.Lookup("goroutine").WriteTo(&goroutines, 1), pprof.Lookup("heap").WriteTo(&heap, 0))
	return view.NodeProfiles{Goroutines: goroutines.String(), Heap: base64.StdEncoding.EncodeToString(heap.Bytes())}, err
}
