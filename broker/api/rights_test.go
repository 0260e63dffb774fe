package api

import (
	"bytes"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// secure gives the node an authorizer, whose super user is the node's own connection. It returns the audit log.
func (n *testNode) secure(rules ...string) *strings.Builder {
	lines, options := &strings.Builder{}, &n.handlers.options
	options.Audit = audit.New(slog.New(slog.NewTextHandler(lines, nil)))
	options.Authorizer = acl.NewAuthorizer(acl.Policy{Enabled: true, SuperUsers: []string{access.Anonymous}}, n.meta.Image, options.Audit)
	n.expect(apitest.CreateACLs(rules...))
	return lines
}

// as is the node on another connection.
func (n *testNode) as(user string) *testNode {
	other := *n
	other.conn = &wire.Conn{Listener: n.conn.Listener, Context: n.conn.Context, Local: n.conn.Local, Remote: n.conn.Remote}
	other.conn.SetPrincipal("User:" + user)
	return &other
}

// expect asks in the newest version, and wants these errors and no others.
func (n *testNode) expect(request kmsg.Request, want ...kafka.Errno) kmsg.Response {
	n.t.Helper()
	served, _ := wire.LookupAPI(request.Key())
	response := ask[kmsg.Response](n, request, served.Max)
	if got := apitest.Errors(response); !slices.Equal(got, want) {
		n.t.Fatalf("%s as %s: %d, want %d", served.Name, n.conn.Principal(), got, want)
	}
	return response
}

// neededRights are those for the requests of apitest, in the order in which they are asked for.
func neededRights(key, version int16) (rights []string, known bool) {
	if key == wire.KeyAddPartitionsToTxn && version >= addPartitionsManyFrom {
		return []string{"CLUSTER_ACTION CLUSTER"}, true
	}
	for needed, apis := range map[string]string{
		"":                                       "ApiVersions SASLHandshake SASLAuthenticate DescribeCluster ListGroups ListTransactions CreateDelegationToken RenewDelegationToken ExpireDelegationToken DescribeDelegationToken",
		"WRITE TOPIC t":                          "Produce",
		"READ TOPIC t":                           "Fetch DescribeProducers",
		"DESCRIBE TOPIC t":                       "ListOffsets OffsetForLeaderEpoch Metadata DescribeTopicPartitions",
		"CREATE TOPIC t":                         "CreateTopics",
		"DELETE TOPIC t":                         "DeleteTopics DeleteRecords",
		"ALTER TOPIC t":                          "CreatePartitions",
		"DESCRIBE_CONFIGS TOPIC t":               "DescribeConfigs",
		"ALTER_CONFIGS TOPIC t":                  "AlterConfigs IncrementalAlterConfigs",
		"READ GROUP g":                           "AlterShareGroupOffsets JoinGroup SyncGroup Heartbeat LeaveGroup ShareAcknowledge StreamsGroupTopologyDescriptionUpdate",
		"READ GROUP g,READ TOPIC t":              "OffsetCommit ShareFetch",
		"READ GROUP g,DESCRIBE TOPIC t":          "ShareGroupHeartbeat ConsumerGroupHeartbeat StreamsGroupHeartbeat",
		"DESCRIBE GROUP g":                       "ShareGroupDescribe DescribeShareGroupOffsets FindCoordinator DescribeGroups ConsumerGroupDescribe StreamsGroupDescribe OffsetFetch",
		"DELETE GROUP g":                         "DeleteShareGroupOffsets DeleteGroups OffsetDelete", // the topics of offsets are answered by a coordinator only
		"WRITE TRANSACTIONAL_ID x":               "InitProducerID EndTxn",
		"WRITE TRANSACTIONAL_ID x,WRITE TOPIC t": "AddPartitionsToTxn",
		"WRITE TRANSACTIONAL_ID x,READ GROUP g":  "AddOffsetsToTxn",
		"WRITE TRANSACTIONAL_ID x,READ GROUP g,READ TOPIC t": "TxnOffsetCommit",
		"DESCRIBE TRANSACTIONAL_ID x":                        "DescribeTransactions",
		"CLUSTER_ACTION CLUSTER":                             "InitializeShareGroupState ReadShareGroupState WriteShareGroupState DeleteShareGroupState ReadShareGroupStateSummary WriteTxnMarkers",
		"DESCRIBE CLUSTER":                                   "DescribeLogDirs DescribeQuorum ListPartitionReassignments DescribeACLs DescribeUserSCRAMCredentials",
		"ALTER CLUSTER":                                      "AlterPartitionAssignments AlterReplicaLogDirs ElectLeaders UnregisterBroker UnregisterController UpdateFeatures AddRaftVoter RemoveRaftVoter CreateACLs DeleteACLs AlterUserSCRAMCredentials",
		"DESCRIBE_CONFIGS CLUSTER":                           "DescribeClientQuotas ListConfigResources",
		"ALTER_CONFIGS CLUSTER":                              "AlterClientQuotas",
	} {
		if slices.Contains(strings.Fields(apis), kmsg.NameForKey(key)) {
			return strings.FieldsFunc(needed, func(r rune) bool { return r == ',' }), true
		}
	}
	return nil, false
}

// A user gets the rights of each API one by one, and is refused until the last.
//
// Every API version rejects a user who lacks its permissions.
func TestEveryRouteNeedsItsRights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, nil)
		n.secure()
		codes := map[string]kafka.Errno{"TOPIC": 29, "GROUP": 30, "CLUSTER": 31, "TRANSACTIONAL_ID": 53}
		for _, key := range slices.Sorted(maps.Keys(n.handlers.routes)) {
			served, _ := wire.LookupAPI(key)
			for version := served.ServedFrom; version <= served.Max; version++ {
				needed, known := neededRights(key, version)
				if _, listed := rights()[key]; !known || !listed {
					t.Fatalf("%s needs a row in rights.go, and one in this test", served.Name)
				}
				if _, exists := n.meta.Image().Topic("t"); !exists {
					n.createTopic("t", 1)
				}
				user := fmt.Sprint(served.Name, "-v", version)
				client := n.as(user)
				request := apitest.Names{Topic: "t", TopicID: n.topic("t").ID, Group: "g", TransactionalID: "x"}.Request(key)
				for _, right := range needed {
					index, end := n.meta.Image().Index, n.latest("t", 0)
					response, want := ask[kmsg.Response](client, request, version), []kafka.Errno{codes[strings.Fields(right)[1]]}
					if dirs, ok := response.(*kmsg.DescribeLogDirsResponse); ok && version < 3 && len(dirs.Dirs) == 0 {
						want = nil // it has no field for the error
					}
					if got := apitest.Errors(response); !slices.Equal(got, want) || n.meta.Image().Index != index || n.latest("t", 0) != end {
						t.Errorf("%s without %s: %d, want %d and no change", user, right, got, want)
					}
					n.expect(apitest.CreateACLs("ALLOW " + user + " " + right))
				}
				if got := apitest.Denials(ask[kmsg.Response](client, request, version)); len(got) > 0 {
					t.Errorf("%s with %v: %d", user, needed, got)
				}
			}
		}
	})
}

func TestARouteWithoutARightIsClosed(t *testing.T) {
	n := newTestNode(t, nil)
	n.secure()
	if err := rights()[9999].check(n.handlers.caller(&wire.Request{Conn: n.conn})); kafka.CodeOf(err) != 31 {
		t.Errorf("a super user gets %v", err)
	}
}

// A settings change is authorized before it is validated.
func TestRightsComeBeforeValidation(t *testing.T) {
	t.Setenv("FIRN_TEST_SECRET", "swordfish")
	n := newTestNode(t, nil)
	n.secure()
	value, broker := "${env:FIRN_TEST_SECRET}", fmt.Sprint(testBroker)
	for _, request := range []kmsg.Request{
		&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
			ResourceType: 4, ResourceName: broker, Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "log.retention.ms", Value: &value}},
		}}},
		&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: 4, ResourceName: broker, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "log.retention.ms", Value: &value}},
		}}},
	} {
		n.as("alice").expect(request, 31)
		response := ask[kmsg.Response](n, request, 1)
		if text := response.AppendTo(nil); len(apitest.Errors(response)) != 1 || bytes.Contains(text, []byte("swordfish")) {
			t.Errorf("an administrator gets %q", text)
		}
	}
}

// A consumer cannot move the high watermark by posing as a follower.
func TestOnlyABrokerFetchesAsAFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFollower(t, 0)
		n := f.n
		n.secure("ALLOW alice ALL TOPIC a", "ALLOW broker CLUSTER_ACTION CLUSTER")
		f.append(0)
		sessions, request := n.handlers.sessions.Len(), fetchRequest("a", f.id, 1)
		request.ReplicaID, request.ReplicaState.ID, request.SessionEpoch = followerID, followerID, 0
		for _, version := range []int16{4, 12, 18} {
			got := apitest.Errors(ask[kmsg.Response](n.as("alice"), request, version))
			if !slices.Equal(got, []kafka.Errno{29}) || n.latest("a", 0) != 0 || n.handlers.sessions.Len() != sessions {
				t.Errorf("v%d: %d, high watermark %d, %d sessions", version, got, n.latest("a", 0), n.handlers.sessions.Len())
			}
		}
		request.SessionID, request.SessionEpoch = n.as("broker").expect(request).(*kmsg.FetchResponse).SessionID, 1
		if got := n.latest("a", 0); got != 1 {
			t.Errorf("after the broker's fetch the high watermark is %d", got)
		}
		request.ReplicaState.ID = -1
		n.as("broker").expect(request, 29) // as a consumer it needs Read, also in that session
		inquiry := wire.NewInquiry(map[int32]kafka.LeaderEpoch{0: 0}, nil, kafka.TopicPartition{})
		n.as("alice").expect(inquiry, 31)
		if got := apitest.Denials(ask[kmsg.Response](n.as("broker"), inquiry, 2)); len(got) > 0 {
			t.Errorf("the broker's inquiry: %d", got)
		}
	})
}

func TestTransactionalRecordsNeedTheirID(t *testing.T) {
	n, _ := newTransactionalNode(t)
	request := produceRequest("a", n.createTopic("a", 1), 0, -1, inTransaction(5, 0, 0, "x"))
	n.secure("ALLOW alice WRITE TOPIC a", "ALLOW * WRITE TRANSACTIONAL_ID own")
	alice := n.as("alice")
	request.TransactionID = kmsg.StringPtr("own")
	n.as("bob").expect(request, 29)
	alice.expect(request)
	request.Topics[0].Partitions[0].Records = inTransaction(5, 0, 1, "y")
	for _, request.TransactionID = range []*string{nil, kmsg.StringPtr(""), kmsg.StringPtr("foreign")} {
		alice.expect(request, 53)
	}
	request.Topics[0].Partitions[0].Records = append(batch("plain"), inTransaction(5, 0, 1, "y")...)
	alice.expect(request, kafka.InvalidRecord)
	if end := n.latest("a", 0); end != 1 {
		t.Errorf("the log ends at %d", end)
	}
}

func TestWithoutAnAuthorizerAllIsAllowed(t *testing.T) {
	n := newTestNode(t, nil).as("alice")
	n.createTopic("a", 1)
	must(n.meta.Propose(t.Context(), command.AlterACLs{Add: []access.ACL{apitest.Rule("DENY * ALL TOPIC *")}}))
	n.expect(apitest.Names{Topic: "a"}.Request(wire.KeyDeleteTopics))
	for _, key := range []int16{wire.KeyDescribeACLs, wire.KeyCreateACLs, wire.KeyDeleteACLs} {
		n.expect(apitest.Names{Topic: "a"}.Request(key), kafka.SecurityDisabled)
	}
}

func TestAChangeOfACLsActsOnOpenConnectionsAndSessions(t *testing.T) {
	const rule = "ALLOW alice ALL TOPIC a"
	n := newTestNode(t, nil)
	id := n.createTopic("a", 1)
	n.secure(rule, "ALLOW bob READ TOPIC a")
	alice, produce := n.as("alice"), produceRequest("a", id, 0, -1, batch("x"))
	session := newSessionClient(alice, id, 1)
	alice.expect(produce)
	session.advance(session.poll())
	session.poll() // at the end: the next requests name no partition

	foreign := session.request()
	n.as("bob").expect(foreign, kafka.FetchSessionIDNotFound)
	foreign.SessionEpoch = sessionEpochFinal
	n.as("bob").expect(foreign) // and does not end it

	n.expect(apitest.DeleteACLs(rule))
	alice.expect(produce, 29)
	for range 2 {
		if got := session.poll(); len(got) != 1 || got[0].ErrorCode != 29 || len(got[0].RecordBatches) > 0 || got[0].HighWatermark != -1 {
			t.Fatalf("without the right: %+v", got)
		}
		n.expect(produce)
	}
	n.expect(apitest.CreateACLs(rule))
	if records := session.advance(session.poll()); records != 2 {
		t.Errorf("%d records with the right again", records)
	}
}

func TestAHiddenTopicTellsNeitherNameNorIDNorThatItExists(t *testing.T) {
	n := newTestNode(t, nil)
	id := n.createTopic("hidden", 1)
	n.secure("ALLOW alice ALL GROUP g", "ALLOW alice ALL TRANSACTIONAL_ID x")
	alice := n.as("alice")
	for _, served := range wire.APIs() {
		for version := served.ServedFrom; version <= served.Max && served.Key != wire.KeyFindCoordinator; version++ {
			answer := func(topic string) []byte {
				request := apitest.Names{Topic: topic, Group: "g", TransactionalID: "x"}.Request(served.Key)
				return bytes.ReplaceAll(ask[kmsg.Response](alice, request, version).AppendTo(nil), []byte(topic), nil)
			}
			if hidden, absent := answer("hidden"), answer("absent"); !bytes.Equal(hidden, absent) {
				t.Errorf("%s v%d: %q and %q", served.Name, version, hidden, absent)
			}
		}
	}
	for _, response := range []kmsg.Response{
		alice.expect(&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{TopicID: id}}}, 29),
		alice.expect(&kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}}, 29),
		alice.expect(produceRequest("", id, 7, -1, batch("x")), 29),
		alice.expect(kmsg.NewPtrMetadataRequest()),
		alice.expect(kmsg.NewPtrDescribeTopicPartitionsRequest()),
	} {
		if text := response.AppendTo(nil); bytes.Contains(text, []byte("hidden")) {
			t.Errorf("%T: %q", response, text)
		}
	}
}

func TestATopicIsCreatedOnTheWayOnlyWithTheRight(t *testing.T) {
	n := newTestNode(t, nil)
	n.handlers.options.AutoCreateTopics = true
	n.secure("ALLOW alice WRITE TOPIC a*", "ALLOW alice CREATE TOPIC ab", "ALLOW alice CREATE TOPIC b")
	for name, want := range map[string][]kafka.Errno{"a": {29}, "ab": nil, "b": {29}} {
		n.as("alice").expect(&kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}, want...)
		if _, exists := n.meta.Image().Topic(name); exists != (want == nil) {
			t.Errorf("%s exists: %t", name, exists)
		}
	}
}

func TestTheControllerJudgesTheClientOfAForwardedRequest(t *testing.T) {
	controller := newTestNode(t, nil)
	controller.secure("ALLOW alice CREATE TOPIC a 127.0.0.1", "ALLOW bob CREATE TOPIC a 192.0.2.1")
	broker, forwarder := otherBroker(controller)
	create := apitest.Names{Topic: "a"}.Request(wire.KeyCreateTopics)
	for range 2 {
		broker.as("alice").expect(create)
		broker.as("bob").expect(create, 29)
		broker.as("alice").expect(apitest.CreateACLs("ALLOW alice ALL CLUSTER"), 31)
		broker.expect(apitest.CreateACLs("ALLOW carol ALL CLUSTER"))
		controller.handlers.options.Authorizer = nil // then it goes by the broker's settings
	}
	if forwarder.carried != 8 {
		t.Errorf("%d requests were forwarded", forwarder.carried)
	}
}

// Brokers of different releases read each other's.
func TestTheBytesOfAForwardedRequest(t *testing.T) {
	conn := &wire.Conn{Listener: "L", Remote: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}}
	req := &wire.Request{Key: 19, Version: 7, CorrelationID: 1, ClientID: "c", Body: []byte("b"), Conn: conn}
	for want, policy := range map[string]acl.Policy{
		"\x01\x26\x0e\x02\x01c\x01L\x01b":                                           {},
		"\x02\x26\x0e\x02\x01c\x01L\x01b\x0eUser:ANONYMOUS\x04\x7f\x00\x00\x01\x05": {Enabled: true, AllowWithoutACL: true},
	} {
		_, read, err := parseForwarded([]byte(want))
		if got := string(encodeForwarded(req, policy)); got != want || err != nil || !reflect.DeepEqual(read, policy) {
			t.Errorf("%q, want %q; read %+v, %v", got, want, read, err)
		}
	}
}

// A request that is ultimately allowed is not logged as denied.
func TestOnlyWhatIsRefusedInTheEndIsAudited(t *testing.T) {
	n := newTestNode(t, nil)
	names := apitest.Names{Topic: "a", TopicID: n.createTopic("a", 1)}
	n.createTopic("hidden", 1)
	lines, alice := n.secure("ALLOW alice WRITE TOPIC a", "DENY alice READ TOPIC a*"), n.as("alice")
	alice.expect(names.Request(wire.KeyOffsetForLeaderEpoch))
	alice.expect(names.Request(wire.KeyMetadata))
	alice.expect(kmsg.NewPtrMetadataRequest())
	alice.expect(kmsg.NewPtrInitProducerIDRequest())
	alice.expect(names.Request(wire.KeyFetch), 29)
	for words, want := range map[string]int{
		"ACL created": 2, "msg=denied": 1,
		`User:alice audit.host=127.0.0.1 audit.operation=READ audit.resource=TOPIC:a audit.api=Fetch audit.reason="DENY User:alice READ on TOPIC:PREFIXED:a from *"`: 1,
	} {
		if strings.Count(lines.String(), words) != want {
			t.Errorf("want %q %d times in:\n%s", words, want, lines)
		}
	}
}

// writer is a caller that may write to the topic "orders" in the transaction "xy".
func writer() (*Handlers, *wire.Request) {
	meta := fixedImage{img: image.Empty().WithACL(apitest.Rule("ALLOW * WRITE TOPIC orders")).WithACL(apitest.Rule("ALLOW * WRITE TRANSACTIONAL_ID xy"))}
	return &Handlers{options: Options{Metadata: meta, Authorizer: acl.NewAuthorizer(acl.Policy{Enabled: true}, meta.Image, nil)}}, &wire.Request{Conn: &wire.Conn{}}
}

type fixedImage struct {
	Metadata
	img *image.Image
}

func (f fixedImage) Image() *image.Image { return f.img }

func TestTheRightsOfAProduceRequestDoNotAllocate(t *testing.T) {
	h, req := writer()
	if allocations := testing.AllocsPerRun(10, func() {
		c := h.caller(req)
		if c.needOften(access.Write, acl.Topic("orders")) != nil || c.needTransaction([]byte("xy")) != nil {
			t.Error("refused")
		}
	}); allocations != 0 {
		t.Errorf("%v allocations", allocations)
	}
}

func BenchmarkRightsOfARequest(b *testing.B) {
	for _, name := range []string{"granted before", "no authorizer"} {
		h, req := writer()
		if name == "no authorizer" {
			h.options.Authorizer = nil
		}
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				h.caller(req).needOften(access.Write, acl.Topic("orders"))
			}
		})
	}
}
