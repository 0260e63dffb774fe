package node

import (
	"context"
	"net"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/node/config"
)

// TestARunningNodeFollowsEachSettingThatMayChange: a setting that DescribeConfigs shows as one that can be changed, and
// that acts, must be followed, by the topics or by a part of the node.
func TestARunningNodeFollowsEachSettingThatMayChange(t *testing.T) {
	// These are read from the metadata at each decision, and are in no configuration.
	inherited := map[string]bool{settings.CordonedBrokers: true, settings.ReassignNote: true, settings.ExportPaused: true}
	for _, setting := range settings.Topic() {
		for _, synonym := range setting.Synonyms {
			inherited[synonym] = true
		}
	}
	// What the parts are handed, by applySettings or at each use.
	followed := func(c *config.Config) []any {
		return []any{
			c.Server.ConnectionLimits, c.Log.ProducerIDExpiration, uploadLimits(c.Tier), c.Tier.FetchConcurrency,
			c.Tier.FetchMaxWait, c.Tier.ListOffsetsTimeout, c.Cleaner, c.GroupIntervals.Default, c.VerifyTransactions,
			c.StreamsGroups.Default, c.Delivery,
			c.Followers.Threads, c.Tier.MergeBytes, c.Quotas.LeaderRate, c.Quotas.FollowerRate, c.Quotas.RemoteRate,
			c.Log.MoveBytesPerSecond, c.Rebalance, c.CordonedLogDirs, c.Tier.OtherClusters, c.Tier.BackupInterval,
		}
	}
	synctest.Test(t, func(t *testing.T) {
		n := startMemoryNode(t, newRoomyFS(), pebblevfs.NewMem())
		before := followed(n.base.Live())
		alter := func(name string, value *string) {
			if _, err := n.base.Meta.Propose(t.Context(), command.AlterConfigs{
				Resource: command.ResourceBroker, Ops: []command.ConfigOp{{Name: name, Value: value}},
			}); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			synctest.Wait()
		}
		for _, setting := range settings.Broker() {
			value := "12345"
			switch setting.Type {
			case settings.Boolean:
				value = strconv.FormatBool(setting.Default != "true")
			case settings.String:
				value = "192.0.2.1:5"
			}
			alter(setting.Name, &value)
			taken := !reflect.DeepEqual(followed(n.base.Live()), before)
			if want := config.ActsWhenAltered(setting) && !inherited[setting.Name]; taken != want {
				t.Errorf("%s: taken over %v, want %v", setting.Name, taken, want)
			}
			alter(setting.Name, nil)
			if !reflect.DeepEqual(followed(n.base.Live()), before) {
				t.Fatalf("%s: what was altered stays after it was taken back", setting.Name)
			}
		}
	})
}

func alterBroker(t *testing.T, client *kgo.Client, broker string, validateOnly bool, name string, value *string) int16 {
	t.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.ValidateOnly = validateOnly
	resource := kmsg.NewIncrementalAlterConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeBroker, broker
	op := kmsg.IncrementalAlterConfigOpSet
	if value == nil {
		op = kmsg.IncrementalAlterConfigOpDelete
	}
	resource.Configs = []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Op: op, Value: value}}
	req.Resources = append(req.Resources, resource)
	resp, err := req.RequestWith(t.Context(), client)
	if err != nil {
		t.Fatal(err)
	}
	return resp.Resources[0].ErrorCode
}

// sources tells where DescribeConfigs says that a broker setting comes from, the strongest first.
func sources(t *testing.T, client *kgo.Client, name string) (value string, from []kmsg.ConfigSource) {
	t.Helper()
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.IncludeSynonyms = true
	resource := kmsg.NewDescribeConfigsRequestResource()
	resource.ResourceType, resource.ResourceName, resource.ConfigNames = kmsg.ConfigResourceTypeBroker, "1", []string{name}
	req.Resources = append(req.Resources, resource)
	resp, err := req.RequestWith(t.Context(), client)
	if err != nil || len(resp.Resources[0].Configs) != 1 {
		t.Fatalf("describe %s: %v %+v", name, err, resp)
	}
	one := resp.Resources[0].Configs[0]
	if one.ReadOnly {
		t.Errorf("%s is shown as read-only", name)
	}
	for _, synonym := range one.ConfigSynonyms {
		from = append(from, synonym.Source)
	}
	return *one.Value, from
}

// admitted reports whether the node lets another connection in.
func admitted(t *testing.T, address string) bool {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	request := append([]byte{0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 7}, 0xff, 0xff)
	_, _ = conn.Write(request)
	n, _ := conn.Read(make([]byte, 100))
	return n > 0
}

// startIn starts a node on a directory, with a client of it.
func startIn(t *testing.T, dir string) (*Node, *kgo.Client) {
	t.Helper()
	cfg, err := config.Load(config.Sources{DataDir: dir, Set: []string{
		"listeners=PLAINTEXT://127.0.0.1:0", "firn.http.listener=127.0.0.1:0", "remote.log.reader.threads=4",
	}})
	if err != nil {
		t.Fatal(err)
	}
	node, err := Start(t.Context(), cfg, Dependencies{})
	if err != nil {
		t.Fatal(err)
	}
	return node, clientOf(t, node)
}

func clientOf(t *testing.T, node *Node) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(node.Addr()))
	if err != nil {
		t.Fatal(err)
	}
	return client
}

// awaitNoConnections returns once the broker has no connections.
func awaitNoConnections(t *testing.T, node *Node) {
	t.Helper()
	for t.Context().Err() == nil {
		families, err := node.base.Registerer.(prometheus.Gatherer).Gather()
		if err != nil {
			t.Fatal(err)
		}
		open := 0.0
		for _, family := range families {
			if strings.HasSuffix(family.GetName(), "_connection_count") {
				for _, metric := range family.GetMetric() {
					open += metric.GetGauge().GetValue()
				}
			}
		}
		if open == 0 {
			return
		}
		<-time.After(time.Millisecond)
	}
}

// TestNoSettingLocksOutWhoWouldChangeItBack: the least that may be set at run time lets a client in that undoes it,
// and what an earlier release has stored holds as far as that.
func TestNoSettingLocksOutWhoWouldChangeItBack(t *testing.T) {
	dir := t.TempDir()
	node, client := startIn(t, dir)
	value := func(text string) *string { return &text }
	for _, rejected := range []string{"max.connections.per.ip=0", "max.connections.per.ip=1", "max.connections=1",
		"max.connection.creation.rate=0", "log.cleaner.threads=0", "remote.log.reader.threads=100"} {
		name, text, _ := strings.Cut(rejected, "=")
		if code := alterBroker(t, client, "", false, name, &text); code != 42 {
			t.Errorf("%s: error %d", rejected, code)
		}
	}
	for _, setting := range []string{"max.connections.per.ip=2", "max.connections=2", "max.connection.creation.rate=1"} {
		name, text, _ := strings.Cut(setting, "=")
		if code := alterBroker(t, client, "1", false, name, value(text)); code != 0 {
			t.Fatalf("%s: error %d", setting, code)
		}
		client.Close()
		awaitNoConnections(t, node) // until the broker has noticed, they count
		client = clientOf(t, node)
		if code := alterBroker(t, client, "1", false, name, nil); code != 0 {
			t.Fatalf("%s cannot be taken back: error %d", setting, code)
		}
	}
	client.Close()
	stored := command.AlterConfigs{Resource: command.ResourceBroker, Ops: []command.ConfigOp{
		{Name: "max.connections.per.ip", Value: value("0")}, {Name: "max.connections", Value: value("1")},
		{Name: "max.connection.creation.rate", Value: value("0")}, {Name: "log.cleaner.threads", Value: value("0")},
		{Name: "log.cleaner.io.buffer.load.factor", Value: value("1e-300")},
		{Name: "log.cleaner.io.max.bytes.per.second", Value: value("NaN")},
	}}
	if _, err := node.base.Meta.Propose(t.Context(), stored); err != nil {
		t.Fatal(err)
	}
	if err := node.Stop(context.Background()); err != nil {
		t.Fatal(err)
	}
	node, client = startIn(t, dir)
	live := node.base.Live()
	if c := live.Server.ConnectionLimits; c.MaxConnections != 2 || c.MaxConnectionsPerIP != 2 || c.MaxConnectionCreationRate != 1 ||
		live.Cleaner.Threads != 1 || live.Cleaner.LoadFactor != 0.01 || live.Cleaner.MaxBytesPerSecond < 1e300 {
		t.Errorf("%+v", live)
	}
	for _, op := range stored.Ops {
		if code := alterBroker(t, client, "", false, op.Name, nil); code != 0 {
			t.Errorf("%s cannot be taken back: error %d", op.Name, code)
		}
	}
	client.Close()
	if err := node.Stop(context.Background()); err != nil {
		t.Fatal(err)
	}
}

func TestBrokerSettingsChangeWhileTheNodeRunsAndStayAfterIt(t *testing.T) {
	value := func(text string) *string { return &text }
	dir := t.TempDir()
	node, client := startIn(t, dir)
	for _, change := range []struct {
		broker, name string
		value        *string
		validateOnly bool
		code         int16
	}{
		{"", "remote.fetch.max.wait.ms", value("700"), false, 0},
		{"", "remote.log.reader.threads", value("6"), false, 0},
		{"1", "remote.log.reader.threads", value("8"), false, 0},
		{"1", "producer.id.expiration.ms", value("5000"), true, 0},
		{"", "remote.list.offsets.request.timeout.ms", value("soon"), false, 42},
		{"", "max.connections", value("0"), false, 42},
		{"1", "max.connections.per.ip.overrides", value("127.0.0.1:0"), false, 0},
	} {
		if code := alterBroker(t, client, change.broker, change.validateOnly, change.name, change.value); code != change.code {
			t.Errorf("broker %q: %s=%s: error %d, want %d", change.broker, change.name, *change.value, code, change.code)
		}
	}
	if admitted(t, node.Addr()) {
		t.Error("an address that may have no connection gets one")
	}
	if code := alterBroker(t, client, "1", false, "max.connections.per.ip.overrides", nil); code != 0 {
		t.Error(code)
	}
	if !admitted(t, node.Addr()) {
		t.Error("an address that may have connections again gets none")
	}
	for _, when := range []string{"at once", "after a restart"} {
		live := node.base.Live()
		if live.Tier.FetchMaxWait != 700*time.Millisecond || live.Tier.FetchConcurrency != 8 || live.Tier.UploadConcurrency != 0 ||
			live.Log.ProducerIDExpiration != 24*time.Hour || live.Tier.ListOffsetsTimeout != 30*time.Second {
			t.Errorf("%s: %+v", when, live)
		}
		if got, from := sources(t, client, "remote.log.reader.threads"); got != "8" ||
			!slices.Equal(from, []kmsg.ConfigSource{2, 3, 4, 5}) {
			t.Errorf("%s: remote.log.reader.threads=%s from %v", when, got, from)
		}
		client.Close()
		if err := node.Stop(context.Background()); err != nil {
			t.Fatal(err)
		}
		if when == "at once" {
			node, client = startIn(t, dir)
		}
	}
}
