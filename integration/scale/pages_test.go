//go:build integration

package scale

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"net/http"
	"os"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/thresholds"
	"github.com/firnlog/firn/metastore/command"
)

var referencePages = flag.Bool("reference-pages", false, "request the pages of three nodes with 5,000 partitions")

const (
	sevenYears          = 2555
	referencePartitions = 5000
	midwayHours         = 12 // the lag of the group "midway"
	// A page of the reference cluster may take so long, and all nodes together may allocate so much for it.
	pageTime, pageBytes = 5 * time.Second, 50 << 20
	// fixedBytes is the part of that for reads of manifests, whose number does not follow the partitions.
	fixedBytes = 5 << 20
	// pageRequests allows for those reads, and for background work meanwhile.
	pageRequests = 200
)

// page says how a route is requested. The zero value requests it without a query, and expects status 200.
type page struct {
	query, topic string
	status       int
	bytes        uint64 // what it may allocate whatever the partitions, if that is more than fixedBytes
}

// maxBytes is pageBytes for the reference cluster, and a share of it for a smaller one.
func (p page) maxBytes(partitions int) uint64 {
	return min(max(p.bytes, fixedBytes)+uint64(partitions)*(pageBytes-fixedBytes)/referencePartitions, pageBytes)
}

// pages has the queries that the console and the commands send. Of the topic "narrow", whole manifests can be read.
var pages = map[string]page{
	"/api/v1/acls/check":                                {query: "principal=u&operation=READ&resource_type=TOPIC&resource=t"},
	"/api/v1/compaction/{topic}":                        {status: 409},
	"/api/v1/erasures/{id}":                             {status: 404},
	"/api/v1/groups/{group}/reset":                      {query: "to=start"},
	"/api/v1/history/{topic}":                           {bytes: 12 << 20}, // the top levels of 128 manifests
	"/api/v1/links/{name}":                              {status: 404},
	"/api/v1/messages/{topic}":                          {query: "partition=0&start=offset&offset={offset}"},
	"/api/v1/messages/{topic}/histogram":                {query: "partition=0&start=offset&offset={offset}"},
	"/api/v1/messages/{topic}/download":                 {query: "partition=0&start=offset&offset={offset}"},
	"/api/v1/pack/{topic}/estimate":                     {topic: "narrow", bytes: 45 << 20}, // 32 samples of 1 MiB
	"/api/v1/restore":                                   {query: "quick=true"},
	"/api/v1/schemas/{subject}":                         {status: 404},
	"/api/v1/tier/{topic}":                              {query: fmt.Sprint("limit=", view.MaxTierEntries), bytes: 30 << 20},
	"/api/v1/topics/{topic}/table":                      {status: 404},
	"/api/v1/undo":                                      {bytes: 25 << 20},
	"/metrics":                                          {bytes: 10 << 20}, // each partition has its own series, up to a limit
	"/debug/pprof/":                                     {status: 404},
	"/debug/pprof/profile":                              {status: 404},
	"/debug/pprof/symbol":                               {status: 404},
	"/debug/pprof/trace":                                {status: 404},
	"/iceberg/v1/namespaces/{namespace}":                {status: 404},
	"/iceberg/v1/namespaces/{namespace}/tables":         {status: 404},
	"/iceberg/v1/namespaces/{namespace}/tables/{table}": {status: 404},
}

// getRoutes returns the paths of the HTTP listener's GET routes. A test of package node keeps their reference complete.
func getRoutes(t *testing.T) (paths []string) {
	reference, err := os.ReadFile("../../docs/reference/http-api.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range regexp.MustCompile("(?m)^\\| `GET (/[^`]*)` \\|").FindAllSubmatch(reference, -1) {
		paths = append(paths, string(match[1]))
	}
	if len(paths) < len(pages) {
		t.Fatalf("the reference has only these routes: %q", paths)
	}
	return paths
}

func getJSON[T any](c *Cluster, path string) (document T) {
	c.Helper()
	status, body := c.HTTP(http.MethodGet, path, "")
	if status != http.StatusOK {
		c.Fatalf("%s: %d %s", path, status, body)
	}
	c.Must(json.Unmarshal([]byte(body), &document))
	return document
}

func (c *Cluster) writeToAll(topic string, partitions int, value string) {
	client := c.Client(kgo.DisableIdempotentWrite())
	defer client.Close()
	records := make([]*kgo.Record, partitions)
	for i := range records {
		records[i] = &kgo.Record{Topic: topic, Partition: int32(i), Value: []byte(value)}
	}
	c.Must(client.ProduceSync(c.Ctx(), records...).FirstErr())
}

// checkPage requests a path, and checks its status, its time, its requests to the store and its allocations.
func (c *Cluster) checkPage(path string, wantStatus int, maxRequests int64, maxBytes uint64) {
	var before, after runtime.MemStats
	c.Store.TakeUsage()
	begun := time.Now()
	runtime.ReadMemStats(&before)
	status, body := c.HTTP(http.MethodGet, path, "")
	took := time.Since(begun)
	time.Sleep(100 * time.Millisecond) // loads that it has left behind count too
	runtime.ReadMemStats(&after)
	requests, allocated := int64(0), after.TotalAlloc-before.TotalAlloc
	for _, count := range c.Store.TakeUsage() {
		requests += count.Requests
	}
	result := fmt.Sprintf("%s: %v, %d requests, %.1f MiB allocated", path, took, requests, float64(allocated)/(1<<20))
	switch {
	case status != wantStatus:
		c.Errorf("%s: status %d: %.300s", path, status, body)
	case took > pageTime || requests > maxRequests || allocated > maxBytes:
		c.Errorf("%s; the limits are %v, %d and %d MiB", result, pageTime, maxRequests, maxBytes>>20)
	default:
		c.Log(result)
	}
}

// seedPages creates the topics of the pages. A group and the log start offsets are inside the oldest sealed parts.
// Another group is at a segment that no overview of a manifest lists.
func (c *Cluster) seedPages(partitions, days int) {
	whole, oldest := c.Hourly(days, AllParts), c.Hourly(days, OldestParts)
	c.Seed("narrow", 1, whole)
	c.Seed("wide", partitions, func(topic string, partition kafka.TopicIDPartition) []command.Item {
		if partition.Partition == 0 { // it has the first page of the objects
			return whole(topic, partition)
		}
		return oldest(topic, partition)
	})
	c.writeToAll("wide", partitions, "local")
	var starts, committed, midway kadm.Offsets
	for partition := range int32(partitions) {
		starts.AddOffset("wide", partition, 2*OffsetsPerHour, -1)
		committed.AddOffset("wide", partition, 5*OffsetsPerHour, -1)
		midway.AddOffset("wide", partition, int64(days*24-midwayHours)*OffsetsPerHour, -1)
	}
	deleted, err := c.Admin().DeleteRecords(c.Ctx(), starts)
	c.Must(err)
	c.Must(deleted.Error())
	c.Must(c.Admin().CommitAllOffsets(c.Ctx(), "g", committed))
	c.Must(c.Admin().CommitAllOffsets(c.Ctx(), "midway", midway))
	time.Sleep(70 * time.Second) // the checkpoint of these changes is no page's cost
}

//suite:compat
func TestEveryPageIsBoundedOnYearsOfHistory(t *testing.T) {
	nodes, partitions := 1, 400
	if *referencePages {
		nodes, partitions = 3, referencePartitions
	}
	// Raft chooses the time of a snapshot at random, and its allocations would count for whichever page is requested.
	noSnapshots := thresholds.Overrides{Snapshots: thresholds.Snapshots{Interval: 24 * time.Hour}}
	for _, days := range []int{1, sevenYears} {
		t.Run(fmt.Sprint(days, " days"), func(t *testing.T) {
			RunWith(t, nodes, nil, noSnapshots, func(c *Cluster) {
				c.seedPages(partitions, days)
				for _, route := range getRoutes(t) {
					p := pages[route]
					path := strings.NewReplacer(
						"{topic}", cmp.Or(p.topic, "wide"), "{partition}", "0", "{offset}", fmt.Sprint(days*24*OffsetsPerHour-OffsetsPerHour),
						"{field}", "value", "{group}", "g", "{file}", "app.js", "{id}", "x", "{name}", "x", "{subject}", "x",
						"{namespace}", "x", "{table}", "x",
					).Replace(route + "?" + p.query)
					c.checkPage(path, cmp.Or(p.status, http.StatusOK), pageRequests, p.maxBytes(partitions))
				}
				c.checkLagInTime(partitions)
				c.checkEstimates(partitions, days)
			})
		})
	}
}

// checkLagInTime checks the page of a group whose offsets must be looked up in the manifests.
func (c *Cluster) checkLagInTime(partitions int) {
	const path = view.PathGroups + "/midway"
	c.checkPage(path, http.StatusOK, pageRequests, page{}.maxBytes(partitions))
	hours := getJSON[view.Groups](c, view.PathGroups+"?search=midway").Groups[0].LagSeconds / 3600
	if hours < midwayHours-1 || hours > midwayHours+1 {
		c.Errorf("the lag is %.1f hours, not %d", hours, midwayHours)
	}
}

// checkEstimates compares the estimated history of the wide topic with the exact one of a single partition.
func (c *Cluster) checkEstimates(partitions, days int) {
	c.checkPage(view.PathHistory+"/narrow", http.StatusOK, pageRequests, fixedBytes)
	narrow := getJSON[view.TopicHistory](c, view.PathHistory+"/narrow")
	wide := getJSON[view.TopicHistory](c, view.PathHistory+"/wide")
	if narrow.Estimated || wide.Estimated != (days == sevenYears) || len(wide.Months) != len(narrow.Months) {
		c.Fatalf("estimated: %t and %t, with %d and %d months", narrow.Estimated, wide.Estimated, len(narrow.Months), len(wide.Months))
	}
	isClose := func(ofWide, ofNarrow int64) bool { // the partitions roll at different times of an hour
		return math.Abs(float64(ofWide)/float64(partitions)-float64(ofNarrow)) <= 2
	}
	var objects, bytes int64
	for i, month := range wide.Months {
		objects, bytes = objects+month.Objects, bytes+month.Bytes
		if !isClose(month.Objects, narrow.Months[i].Objects) {
			c.Errorf("%+v does not match %+v", month, narrow.Months[i])
		}
	}
	for i, saving := range wide.Savings {
		if !isClose(saving.Objects, narrow.Savings[i].Objects) {
			c.Errorf("%+v does not match %+v", saving, narrow.Savings[i])
		}
	}
	if use := wide.Summary.Use; objects != use.Objects || bytes != use.RemoteBytes {
		c.Errorf("the months have %d objects with %d bytes, of %+v", objects, bytes, use)
	}
	quick := getJSON[view.RestorePreview](c, view.PathRestore+"?quick=true&search=wide")
	if !quick.Estimated || quick.Lost != int64(partitions) || quick.Topics[0].Bytes != bytes {
		c.Errorf("the preview of a restore is %+v", quick)
	}
}
