//go:build integration

package main

import (
	"fmt"
	"net/http/httptest"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/security/keystore/certtest"
	"github.com/firnlog/firn/table/catalog/catalogtest"
)

// examplesNotRun has the examples that are only parsed, with the reason.
var examplesNotRun = map[string]string{
	"firn broker unregister 4": "needs one stopped broker, but those of `firn dev` stop together",

	"firn cluster recover --config server.properties --lost 1,2 --dirs /mnt/node4,/mnt/node5":     "needs a lost quorum",
	"firn cluster recover --config server.properties --lost 1,2 --others 7:1042,6:2000 --execute": "needs a lost quorum",

	"firn kubernetes-rack worker-1 --output rack.properties": "needs a pod with a service account",

	"firn table wait web.flights --through 'today 00:15' --timeout 1h": "needs a managed table, but the node is embedded",
}

// exampleStandIns has pairs of a place that examples name, and the shell's word for what the test has in its place.
// Directories stand in for buckets.
var exampleStandIns = []string{
	"kafka:9092", "$DEMO",
	"other:9092", "$OTHER", "staging:9092", "$OTHER", "staging-1:9092", "$OTHER", "prod-1:9093,prod-2:9093", "$OTHER",
	"'s3://bucket/prefix'", "$STORE",
	"'s3://bucket/prefix?region=eu-west-1'", "file://$HOME/new-bucket",
	"'s3://bucket/prefix/00112233445566778899aabbccddeeff/meta/ckpt/?region=eu-central-1'",
	"file://$(echo $HOME/firn-data/bucket/*/meta/ckpt | cut -d ' ' -f 1)/",
	"'firn.object.store=s3://bucket/prefix?endpoint=http://127.0.0.1:7070&path_style=true'", "firn.object.store=$STORE",
	"s3://bucket/prefix", "$STORE",
	"s3://lake/", "file://$HOME/bucket-lake/",
	"'s3://archive/topics/flights/'", "file://$HOME/out/",
	"/var/lib/firn", "firn-data",
}

// onFourBrokers has the commands whose examples need several brokers. They share one cluster, in this order.
var onFourBrokers = []string{
	"topic create", "reassign plan", "reassign execute", "broker drain", "cluster remove-voter", "cluster add-voter",
}

// exampleNeed is what the examples of a command need beyond the demo's broker and the files in testdata/examples.
type exampleNeed struct {
	stopped      bool               // the demo's broker does not run
	settings     []string           // further settings of that broker
	prepare      func(*exampleSite) // starts other servers
	given        []string           // lines that run before the examples
	replace      []string           // pairs as in exampleStandIns, which they precede
	until        string             // the output at which an endless example is interrupted
	alternatives bool               // each example starts with the demo's data again
}

const (
	addOrderSchema = "firn schema add orders-value order.avsc"
	createLink     = "firn link create old --from $DEMO && firn link status --wait"
	// briefly cuts a benchmark short, and leaves it no deadline that a busy machine could miss.
	briefly       = " --records 200 --warm-up 0s"
	freeListeners = " --set listeners=PLAINTEXT://$DEMO --set firn.http.listener=127.0.0.1:0"
	takeBack      = "firn tier adopt --config server.properties --take-back "
)

var (
	withAuthorizer = []string{
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
	}
	addACLs = []string{
		"firn acl add alice --producer --topic flights", "firn acl add bob --consumer --topic flights --group billing",
	}
)

var exampleNeeds = map[string]exampleNeed{
	"acl add":           {settings: withAuthorizer},
	"acl check":         {settings: withAuthorizer, given: addACLs},
	"acl remove":        {settings: withAuthorizer, given: addACLs},
	"bench e2e":         {replace: []string{"bench e2e", "bench e2e" + briefly, " -d 1m", ""}},
	"bench produce":     {replace: []string{"bench produce", "bench produce" + briefly, " -n 1000000", ""}},
	"cluster add-voter": {replace: []string{"4@kafka-4:9093", "1@$CONTROLLER_1"}}, // which has just been removed
	"cluster recover":   {stopped: true},
	"consume":           {until: `"carrier"`},
	"dev": {stopped: true, prepare: reserveDevPorts, alternatives: true, until: "The console:", replace: []string{
		"firn dev", "firn dev --port $PORT --http-port $HTTP_PORT --registry-port 0",
		"19092", "$PORT", "19644", "$HTTP_PORT",
	}},
	"erase": {settings: []string{"firn.tier.gc.grace.ms=1000"}},
	"export": {
		prepare: startCatalog, replace: []string{"http://localhost:8181", "$CATALOG"}, until: "exported 27004 rows",
		given: []string{
			addOrderSchema, "firn topic create orders db.public.users",
			"firn produce orders --schema orders-value -i orders.jsonl",
			"firn produce db.public.users -f json -i changes.jsonl",
		},
	},
	"import": {given: []string{addOrderSchema}},
	"kubernetes-rack": {
		stopped: true, given: []string{"echo broker.rack=a >rack.properties"}, until: "broker is ready",
		replace: []string{"firn serve", "firn serve" + freeListeners},
	},
	"link check":   {prepare: useOtherCluster, given: []string{createLink}, settings: withAuthorizer},
	"link create":  {prepare: useOtherCluster, alternatives: true},
	"link promote": {prepare: useOtherCluster, given: []string{createLink}, alternatives: true},
	"link resume":  {prepare: useOtherCluster, given: []string{createLink, "firn link pause old"}},
	"link users":   {prepare: useOtherCluster, given: []string{createLink}},
	"log dump":     {stopped: true},
	"log verify":   {stopped: true},
	"produce": {prepare: startOtherCluster, given: []string{
		addOrderSchema, "firn topic create orders", "firn topic create flights -c retention.ms=-1 -b $OTHER",
	}},
	"profile alter": {
		stopped: true, given: []string{"firn profile create prod -b $OTHER --command-config login.properties"},
	},
	"profile create": {stopped: true},
	"quota delete":   {given: []string{"firn quota set --user alice producer_byte_rate=1m"}},
	// No job commits for the group, so the paced replay must end within its lead.
	"replay":        {prepare: startOtherCluster, replace: []string{"2013-01-31", "2013-01-31T12:00 --until 1h"}},
	"restore":       {stopped: true, alternatives: true, replace: []string{"/var/lib/firn", "restored"}},
	"schema add":    {given: []string{"firn schema add money money.proto"}},
	"schema check":  {given: []string{addOrderSchema}},
	"schema delete": {given: []string{addOrderSchema}, alternatives: true},
	"schema get":    {given: []string{addOrderSchema}},
	"security principal": {stopped: true, prepare: func(s *exampleSite) {
		certtest.Write(s.dir, "alice.pem", certtest.NewCA("ca").Issue("Alice").CertPEM())
	}},
	"serve": {stopped: true, alternatives: true, until: "broker is ready", replace: []string{
		"firn serve --attach", "firn serve --data-dir reader" + freeListeners + " --attach",
		"firn serve", "firn serve" + freeListeners, " --set listeners=PLAINTEXT://0.0.0.0:9092", "",
	}},
	"tier adopt": {stopped: true, alternatives: true, replace: []string{
		takeBack + "SUCCESSOR", "firn restore --store $STORE --data-dir restored -f json >report.json && " +
			takeBack + `$(sed -n 's/^  "cluster": "\(.*\)",/\1/p' report.json)`,
	}},
	"tier attach": {prepare: useOtherCluster, alternatives: true},
	"tier drop":   {given: []string{"firn topic trim flights --before 1"}}, // hidden records hold up the download
	"txn abort": {
		settings: []string{"transaction.partition.verification.enable=false"}, prepare: openTransactions,
		replace: []string{"41200", "$HANGING"},
	},
	"user add": {replace: []string{"/var/lib/firn", "new-node"}},
}

// startOtherCluster starts an empty cluster at $OTHER.
func startOtherCluster(s *exampleSite) {
	s.env["OTHER"] = fmt.Sprint("127.0.0.1:", freeRange(s.t, 1))
	s.startBroker("other", s.env["OTHER"], "firn.object.store=file://"+s.dir+"/other-bucket")
}

// useOtherCluster directs the examples to an empty cluster, for which the demo is the source.
func useOtherCluster(s *exampleSite) {
	startOtherCluster(s)
	s.env["FIRN_BROKERS"] = s.env["OTHER"]
}

func reserveDevPorts(s *exampleSite) {
	s.env["PORT"], s.env["HTTP_PORT"] = fmt.Sprint(freeRange(s.t, 3)), fmt.Sprint(freeRange(s.t, 3))
}

// startFourBrokers directs the examples to a cluster with a copy of the flights.
func startFourBrokers(s *exampleSite) {
	port := freeRange(s.t, 4)
	cluster := startDev(s.t, "--brokers", "4", "--data-dir", filepath.Join(s.dir, "four"), "--port", fmt.Sprint(port),
		"--http-port", fmt.Sprint(freeRange(s.t, 4)),
		"--set", "broker.session.timeout.ms=60000", "--set", "firn.early.failover.enable=false") // for a busy machine
	s.t.Cleanup(func() { cluster.end(s.t) })
	s.env["FIRN_BROKERS"], s.env["CONTROLLER_1"] = cluster.Brokers[0].Kafka, fmt.Sprint("127.0.0.1:", port+100)
	s.shell("firn topic create flights --replica-assignment 4:1 -c retention.ms=-1", "")
	s.shell("firn consume flights -n 1000 -f json -b $DEMO | firn produce flights -f json", "")
}

func startCatalog(s *exampleSite) {
	server := httptest.NewServer(catalogtest.New("file://" + s.dir + "/warehouse"))
	s.t.Cleanup(server.Close)
	s.env["CATALOG"] = server.URL
}

// openTransactions leaves a hanging transaction after the flights, and then an open one of billing-7.
func openTransactions(s *exampleSite) {
	t, brokers := s.t, &cli.BrokerFlag{Addresses: []string{s.env["DEMO"]}}
	session, err := brokers.Connect(t.Context())
	mustSucceed(t, err)
	defer session.Close()
	id, begin := "forgetful", kmsg.NewPtrInitProducerIDRequest()
	begin.TransactionalID, begin.TransactionTimeoutMillis = &id, int32(10*time.Minute/time.Millisecond)
	producer, err := begin.RequestWith(t.Context(), session)
	mustSucceed(t, err)
	mustSucceed(t, produceOpen(t, session, "flights", id, producer))
	ends, err := session.Admin.ListEndOffsets(t.Context(), "flights")
	mustSucceed(t, err)
	s.env["HANGING"] = fmt.Sprint(ends["flights"][0].Offset - 1)

	client, err := kgo.NewClient(kgo.SeedBrokers(s.env["DEMO"]), kgo.TransactionalID("billing-7"),
		kgo.TransactionTimeout(10*time.Minute))
	mustSucceed(t, err)
	defer client.Close()
	mustSucceed(t, client.BeginTransaction())
	mustSucceed(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "flights", Value: []byte("{}")}).FirstErr())
}
