//go:build integration

package differential

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/integration/launch"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

// usersWithRights are who asks, with what is allowed to each; what begins with "not" is denied. All names that begin
// with "own" may be covered, and those that begin with "other" never are.
func usersWithRights() map[string][]string {
	users := map[string][]string{
		"nobody":      nil,
		"no_topics":   {"ALL GROUP own*", "ALL TRANSACTIONAL_ID own*"},
		"no_groups":   {"ALL TOPIC own*", "ALL TRANSACTIONAL_ID own*"},
		"sees_topics": {"DESCRIBE TOPIC own*", "ALL GROUP own*", "ALL TRANSACTIONAL_ID own*"},
		"denied":      {"ALL TOPIC own*", "not WRITE TOPIC o*", "not DESCRIBE TOPIC own", "ALL GROUP own", "not READ GROUP *"},
		"by_host":     {"READ TOPIC own 127.0.0.1", "WRITE TOPIC own 192.0.2.1", "ALL GROUP own 127.9.9.9/8", "not READ GROUP own 127.0.0.0/30", "ALTER TOPIC own 192.0.2.0/24", "DELETE TOPIC own ::/0"},
	}
	for _, op := range strings.Fields("READ WRITE CREATE DELETE ALTER DESCRIBE DESCRIBE_CONFIGS ALTER_CONFIGS") {
		users[op] = []string{op + " TOPIC own*", op + " GROUP own*", op + " TRANSACTIONAL_ID own*"}
	}
	for _, op := range strings.Fields("CREATE DELETE ALTER DESCRIBE DESCRIBE_CONFIGS ALTER_CONFIGS CLUSTER_ACTION IDEMPOTENT_WRITE") {
		users["cluster_"+op] = []string{op + " CLUSTER"}
	}
	return users
}

// otherRights are the differences that are meant: patterns of "user/API/case version: field".
var otherRights = []string{
	// Brokers ask each other for offsets and sizes, and need no more than ClusterAction for it.
	`^cluster_CLUSTER_ACTION/(ListOffsets|DescribeLogDirs)/`,
}

// TestRightsAreThoseOfApacheKafka asks every API as many users. Refusals are compared field by field; of other answers
// what is listed, and the authorized operations.
func TestRightsAreThoseOfApacheKafka(t *testing.T) {
	ports, err := launch.FreePorts(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	logins := map[string]string{"firn": fmt.Sprint("127.0.0.1:", ports[0])}
	jaas := "org.apache.kafka.common.security.plain.PlainLoginModule required"
	for user := range usersWithRights() {
		jaas += fmt.Sprintf(" user_%s=%[1]q", user)
	}
	secured := []string{
		"authorizer.class.name=" + settings.StandardAuthorizer, "super.users=User:ANONYMOUS", "sasl.enabled.mechanisms=PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config=" + jaas + ";",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
	}
	firnPeer := startFirn(t, append(secured, "listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://"+logins["firn"])...)
	var member launch.Member
	if member, logins["kafka"], err = launch.AloneWith(t.Context(), "SASL_PLAINTEXT"); err != nil {
		t.Fatal(err)
	}
	kafkaPeer := startKafkaWith(t, member, secured)
	var steps [2][]step
	for i, p := range []*peer{firnPeer, kafkaPeer} {
		p.topics = map[string]kafka.TopicID{}
		if steps[i], err = play(&testCase{run: func(s *script) { askAsUsers(s, logins[p.name]) }}, p, 0, "", 0); err != nil {
			t.Fatal(err)
		}
	}
	used, rejections := map[string]bool{}, 0
	for i, ours := range steps[0] {
		theirs := steps[1][i].outcome
		rejected := len(apitest.Denials(theirs.response))+len(apitest.Denials(ours.outcome.response)) > 0
		if rejected {
			rejections++
		}
		for _, f := range compare(kafkaPeer, firnPeer, theirs, ours.outcome) {
			where := ours.name + ": " + f.path
			if !rejected && !ofRights.MatchString(where) || notOfRights.MatchString(where) {
				continue
			}
			if at := slices.IndexFunc(otherRights, func(p string) bool { return regexp.MustCompile(p).MatchString(where) }); at >= 0 {
				used[otherRights[at]] = true
				continue
			}
			t.Errorf("%s: kafka %s, firn %s", where, f.kafka, f.firn)
		}
	}
	t.Logf("%d requests, of which %d were refused", len(steps[0]), rejections)
	if len(used) != len(otherRights) {
		t.Errorf("of the listed differences only these occur: %v", used)
	}
}

var (
	ofRights    = regexp.MustCompile(`: answer$|AuthorizedOperations$|ConfigErrorCode$|/all .*\]$|/\w+ACLs/`)
	notOfRights = regexp.MustCompile(`ErrorMessage$|ClusterID$|Port$|Brokers.*Host$|Coordinator.*Host$`)
)

func askAsUsers(s *script, login string) {
	prepareForUsers(s)
	for _, user := range slices.Sorted(maps.Keys(usersWithRights())) {
		p := &peer{name: s.peer.name, address: login}
		as := &script{peer: p}
		for _, one := range requestsOfUser(s, user) {
			served, _ := wire.LookupAPI(one.request.Key())
			for version := max(served.ServedFrom, one.from); version <= served.Max; version++ {
				if user != "nobody" && version != max(served.ServedFrom, one.from) && version != served.Max {
					continue
				}
				if p.conn == nil {
					quiet[kmsg.Response](as, &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"}, 1)
					succeed(as, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00" + user + "\x00" + user)}, 2)
				}
				one.request.SetVersion(version)
				as.askAsIs(fmt.Sprintf("%s/%s/%s v%d", user, kmsg.NameForKey(served.Key), one.name, version), one.request)
			}
		}
		p.close()
		s.steps = append(s.steps, as.steps...)
		// Kafka's broker hears late of what its controller has done, but in order.
		s.create("other-after-" + user)
	}
	askAboutACLs(s)
}

// succeed asks until a request has no error.
func succeed(s *script, request kmsg.Request, version int16) {
	s.poll(kmsg.NameForKey(request.Key())+" keeps failing", func() bool {
		return len(apitest.Errors(quiet[kmsg.Response](s, request, version))) == 0
	})
}

// prepareForUsers makes the ACLs, and a topic, a group and a transactional id of each kind of name.
func prepareForUsers(s *script) {
	var rules []string
	for user, rights := range usersWithRights() {
		for _, right := range rights {
			right, denied := strings.CutPrefix(right, "not ")
			rules = append(rules, either(denied, "DENY ", "ALLOW ")+user+" "+right)
		}
	}
	succeed(s, apitest.CreateACLs(rules...), 3)
	for kind := range int8(2) {
		succeed(s, &kmsg.FindCoordinatorRequest{CoordinatorType: kind, CoordinatorKey: "own"}, 3)
	}
	for _, name := range []string{"own", "other"} {
		s.create(name)
		succeed(s, apitest.Names{TransactionalID: name}.Request(wire.KeyInitProducerID), 4)
		succeed(s, apitest.Names{Topic: name, Group: name}.Request(wire.KeyOffsetCommit), 8)
	}
	succeed(s, kmsg.NewPtrListGroupsRequest(), 4)
	succeed(s, kmsg.NewPtrListTransactionsRequest(), 0)
}

type userRequest struct {
	name    string
	from    int16 // the first version
	request kmsg.Request
}

func requestsOfUser(s *script, user string) []userRequest {
	own := apitest.Names{Topic: "own", TopicID: s.id("own"), Group: "own", TransactionalID: "own"}
	for _, topic := range []string{"own", "other"} { // the user before may have deleted them
		succeed(s, apitest.Names{Topic: topic, Group: "own"}.Request(wire.KeyOffsetCommit), 8)
	}
	doomed := s.create("own-" + user)
	old, follower := own.Request(wire.KeyFetch).(*kmsg.FetchRequest), own.Request(wire.KeyFetch).(*kmsg.FetchRequest)
	old.ReplicaID, follower.ReplicaState.ID = 9, 9
	options := record.PlainProducer()
	options.ProducerID, options.ProducerEpoch, options.BaseSequence, options.Transactional = 1<<41, 0, 0, true
	transactional := own.Request(wire.KeyProduce).(*kmsg.ProduceRequest)
	transactional.TransactionID, transactional.Topics[0].Partitions[0].Records = &own.TransactionalID, build(options, time.Now().UnixMilli(), 1)
	mixed := own.Request(wire.KeyAddPartitionsToTxn).(*kmsg.AddPartitionsToTxnRequest)
	mixed.Topics = append(mixed.Topics, kmsg.AddPartitionsToTxnRequestTopic{Topic: "other", Partitions: []int32{0}})
	requests := []userRequest{
		{"all", 0, &kmsg.MetadataRequest{IncludeTopicAuthorizedOperations: true}},
		{"all", 0, kmsg.NewPtrDescribeTopicPartitionsRequest()},
		{"all", 0, kmsg.NewPtrListGroupsRequest()},
		{"all", 0, kmsg.NewPtrListTransactionsRequest()},
		{"all", 2, &kmsg.OffsetFetchRequest{Group: "own", Groups: []kmsg.OffsetFetchRequestGroup{{Group: "own", MemberEpoch: -1}}}},
		{"by id", 12, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{TopicID: own.TopicID}}, IncludeTopicAuthorizedOperations: true}},
		{"by id", 6, &kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: s.id(doomed)}}, TimeoutMillis: 10_000}},
		{"by name", 0, apitest.Names{Topic: doomed}.Request(wire.KeyDeleteTopics)},
		{"with a replica id", 0, old},
		{"as a follower", 15, follower},
		{"in a transaction", 0, transactional},
		{"two topics", 0, mixed},
		{"idempotent", 0, kmsg.NewPtrInitProducerIDRequest()},
		{"of a transaction", 1, &kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKey: "own", CoordinatorKeys: []string{"own", "other"}}},
	}
	for _, key := range []int16{wire.KeyProduce, wire.KeyFetch, wire.KeyOffsetCommit, wire.KeyCreateTopics, wire.KeyDeleteTopics} {
		requests = append(requests, userRequest{"absent", 0, apitest.Names{Topic: "own-absent", TopicID: kafka.TopicID{9}, Group: "own"}.Request(key)})
	}
	if user != "no_groups" && user != "denied" { // who would create it
		requests = append(requests, userRequest{"absent", 0, apitest.Names{Topic: "own-absent"}.Request(wire.KeyMetadata)})
	}
	for i, kind := range []kmsg.ConfigResourceType{kmsg.ConfigResourceTypeBroker, 32} {
		name := []string{"1", "own"}[i]
		requests = append(requests,
			userRequest{kind.String(), 0, &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name, ConfigNames: []string{"none"}}}}},
			userRequest{kind.String(), 0, &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: true, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kind, ResourceName: name}}}})
	}
	for _, served := range wire.APIs() {
		if key := served.Key; key != wire.KeySASLHandshake && key != wire.KeySASLAuthenticate && key != wire.KeyDeleteTopics && key != wire.KeyDeleteGroups {
			requests = append(requests, userRequest{"own", 0, own.Request(key)})
		}
	}
	return append(requests, userRequest{"own", 0, own.Request(wire.KeyDeleteGroups)})
}

// askAboutACLs creates, lists and deletes as a super user.
func askAboutACLs(s *script) {
	s.version = 3
	create := apitest.CreateACLs("ALLOW a READ TOPIC own", "ALLOW a READ TOPIC own", "DENY a ALL TOPIC *", "ALLOW a ALTER CLUSTER another",
		"ALLOW a READ TOPIC nameless", "ALLOW typeless READ TOPIC own", "ALLOW a READ GROUP g a.host", "ALLOW a READ GROUP g 192.0.2.0/24", "ALLOW a READ GROUP g 192.0.2.0/99")
	create.Creations[4].ResourceName, create.Creations[5].Principal = "", "typeless"
	s.ask("admin/CreateACLs/some are invalid", create)
	s.create("other-after-acls")
	for pattern := kmsg.ACLResourcePatternTypeAny; pattern <= kmsg.ACLResourcePatternTypePrefixed; pattern++ {
		request := apitest.Names{}.Request(wire.KeyDescribeACLs).(*kmsg.DescribeACLsRequest)
		request.Principal, request.ResourceName, request.ResourcePatternType = nil, kmsg.StringPtr("own"), pattern
		listed := s.ask("admin/DescribeACLs/"+pattern.String(), request).(*kmsg.DescribeACLsResponse)
		for _, resource := range listed.Resources {
			sortByText(resource.ACLs)
		}
		sortByText(listed.Resources)
	}
	s.ask("admin/DeleteACLs/twice and in vain", apitest.DeleteACLs("ALLOW a READ TOPIC own", "ALLOW a READ TOPIC own", "ALLOW b READ TOPIC own"))
}

func sortByText[T any](list []T) {
	slices.SortFunc(list, func(a, b T) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
}
