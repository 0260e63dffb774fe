package main

import (
	"bufio"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"
)

const metadataDump = "link/testdata/kafka-4.4-metadata.txt"

func readText(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// startLinkNode starts a source or a target that reacts quickly.
func startLinkNode(t *testing.T, settings ...string) shell {
	broker, address := startNode(t, append([]string{
		"firn.link.poll.ms=100", "group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1",
	}, settings...)...)
	return shell{broker: broker, http: address}
}

// followGuide returns a function that runs the next command of a page and expects some words. Every command must run.
func followGuide(t *testing.T, page, source, target string) func(words ...string) {
	page = strings.NewReplacer("OLD:9092", source, "NEW:9092", target, "~/", "", "'", "").Replace(page)
	commands := regexp.MustCompile(`(?m)^firn ((?:link|cluster) .*)$`).FindAllStringSubmatch(page, -1)
	t.Cleanup(func() {
		if len(commands) > 0 && !t.Failed() {
			t.Errorf("the test does not run %s", commands[0][0])
		}
	})
	return func(words ...string) {
		t.Helper()
		if expect(t, 0, commands[0][1], words...); t.Failed() {
			t.FailNow()
		}
		commands = commands[1:]
	}
}

// awaitOutput repeats a command until it prints a text.
func (s shell) awaitOutput(t *testing.T, line, want string) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; {
		got := firn(t, "", s.args(line)...)
		if strings.Contains(got.out, want) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("firn %s: %+v, want %q", line, got, want)
		}
	}
}

// produceWaiting returns once a producer has said that it waits for the promotion. The channel gets its exit status.
func (s shell) produceWaiting(t *testing.T, topic, input string) <-chan int {
	notes, stderr := io.Pipe()
	status := make(chan int, 1)
	go func() {
		defer stderr.Close()
		status <- run(t.Context(), s.args("produce "+topic), streams{in: strings.NewReader(input), out: io.Discard, err: stderr})
	}()
	if note, _ := bufio.NewReader(notes).ReadString('\n'); !strings.Contains(note, "waiting: topic "+topic) {
		t.Errorf("the producer says %q", note)
	}
	go io.Copy(io.Discard, notes)
	return status
}

func TestTheMigrationGuideMovesASecuredCluster(t *testing.T) {
	page, links := readText(t, "../../docs/guides/migrate.md"), readText(t, "../../docs/guides/links.md")
	dump := readText(t, metadataDump)
	source := startSecured(t)
	for _, line := range []string{
		"topic create orders", "produce orders", "consume orders -g billing -n 1", "produce orders",
		"user add link", "acl add link --topic * --operation read,describe-configs", "acl add link --group * --operation describe",
		"acl add link --cluster --operation describe,describe-configs",
		"acl add orders --producer --topic orders", "quota set --user orders producer_byte_rate=10m",
	} {
		expect(t, 0, line)
	}
	dir, _ := os.Getwd()
	s := startLinkNode(t, "firn.link.config.dir="+dir, "listeners=SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=PLAIN",
		`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="word";`,
		"firn.http.security.listener=SASL_PLAINTEXT", "super.users=User:admin",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
	writeFile("target", "http.url=http://"+s.http, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN",
		"sasl.username=admin", "sasl.password=word")
	t.Setenv("FIRN_COMMAND_CONFIG", "target")
	properties := regexp.MustCompile("(?s)```properties\n(.*?)```").FindStringSubmatch(links)[1]
	writeFile("old.properties", strings.NewReplacer("OLD:9092", source.saslTLS, "/etc/firn/links", dir, "secret", "word").Replace(properties))
	writeFile("metadata.txt", dump)

	next := followGuide(t, page, source.saslTLS+" --acls --quotas", s.broker)
	next("1 topic, 1 partition, 1 group", "No errors")
	next("Created link old")
	next("orders following 1 0")
	next("orders SCRAM-SHA-256 added")
	s.awaitOutput(t, "acl list", "User:orders")
	s.awaitOutput(t, "quota list", "producer_byte_rate")
	if got := s.ok(t, "", "consume orders -g billing -n 1 -f %o"); got != "1" {
		t.Errorf("the group continues at offset %s, want 1", got)
	}
	s.awaitOutput(t, "link status", "1 here")
	next("groups with offsets in this cluster: 0 used at the source, 1 here, 0 on both sides")
	produced := s.produceWaiting(t, "orders", "moved\n")
	next("No errors")
	next("Promoted 1 topic: orders")
	if status := <-produced; status != 0 {
		t.Errorf("the waiting producer exits with %d", status)
	}
	next("link old: open")
	next("is healthy")
	expect(t, 0, "produce orders --command-config admin")
	s.awaitOutput(t, "link status", "orders has grown by 1 record at the source")
	s.awaitOutput(t, "cluster health", "orders has grown by 1 record at the source")
	next("Deleted link old.")
	if got := s.ok(t, "", "consume orders -f %o:%v,"); got != "0:word,1:word,2:moved," {
		t.Errorf("the topic has %s", got)
	}
}

func TestTheLinkGuideKeepsAStandbyAndAnArchive(t *testing.T) {
	standby, archive, _ := strings.Cut(readText(t, "../../docs/guides/links.md"), "## Archive")
	source, s := startLinkNode(t), startLinkNode(t)
	source.ok(t, "", "topic create orders payments.eu other")
	source.ok(t, "a\n", "produce orders")
	next := followGuide(t, standby, source.broker, s.broker)
	next("3 topics")
	next("link primary: following")
	next("Promoted 3 topics")
	s.ok(t, "here\n", "produce orders")
	expect(t, 1, "link resume primary orders -b "+s.broker, "--discard")
	next("Resumed topic orders")
	source.ok(t, "b\n", "produce orders")
	s.awaitOutput(t, "link status", "following")
	s.awaitOutput(t, "consume orders", "a\nb\n")

	s = startLinkNode(t, "firn.object.store=file://"+t.TempDir())
	next = followGuide(t, archive, source.broker, s.broker)
	next("2 topics")
	next("link archive: following")
	source.ok(t, "", "topic delete orders")
	s.awaitOutput(t, "link status archive", "firn link promote archive orders --now")
	if got := s.ok(t, "", "consume orders"); got != "a\nb\n" || settingsOf(t, s, "orders")["retention.ms"] != "-1" {
		t.Errorf("the archive has %q", got)
	}
}

func TestStatusShowsTheTopicsThatADeletedLinkLeftReadOnly(t *testing.T) {
	source, s := startLinkNode(t), startLinkNode(t)
	source.ok(t, "", "topic create orders payments")
	at := " -b " + s.broker
	expect(t, 0, "link create old --from "+source.broker+at)
	expect(t, 0, "link promote old payments"+at)
	expect(t, 0, "link delete old"+at, "left topic orders read-only")
	for _, line := range []string{"link status", "link status old"} {
		expect(t, 0, line+at, "link old: deleted", "orders stopped 1", "firn link promote old --now")
	}
	expect(t, 1, "link status old --wait"+at, "link old was deleted")
	expect(t, 0, "link create other --topics none --from "+source.broker+at)
	expect(t, 0, "link status --wait"+at, "link old: deleted", "link other: following")
	expect(t, 0, "link promote old --now"+at, "Promoted 1 topic: orders")
	expect(t, 1, "link status old"+at, "does not exist")
}

func TestLinkedSchemasAreReadOnlyUntilThePromotion(t *testing.T) {
	source := startRegistry(t)
	expect(t, 0, "schema add money money.avsc", "with id 1")
	startRegistry(t)
	expect(t, 0, "link create old --dry-run --from "+source.broker, "No errors")
	expect(t, 1, "link check old", "does not exist", "--from")
	expect(t, 0, "link create old --from "+source.broker)
	expect(t, 0, "link status --wait")
	expect(t, 0, "link check old --from "+source.broker, "No errors")
	expect(t, 0, "topic describe _schemas", "read-only until `firn link promote old`")
	expect(t, 0, "schema add money money.avsc", "with id 1")
	expect(t, 1, "schema add pay pay.proto", "read-only", "firn link promote old _schemas")
	expect(t, 0, "link promote old")
	expect(t, 0, "schema add pay pay.proto", "with id 2")
}

func TestLinkedUsersLogInWithTheirKafkaPasswords(t *testing.T) {
	dump, source := readText(t, metadataDump), startLinkNode(t)
	s := startSecured(t)
	writeFile("dump", dump)
	writeFile("invalid", strings.Replace(dump, `"iterations":8192`, `"iterations":1`, 1))
	expect(t, 0, "link create old --from "+source.broker)
	expect(t, 1, "link users old --dump invalid", "no user was added", "iterations")
	expect(t, 0, "user add orders --mechanism SCRAM-SHA-512")
	expect(t, 3, "link users old --dump dump", "büro SCRAM-SHA-512 added", "orders SCRAM-SHA-256 skipped")
	login := s.properties("orders", "sasl.username=orders", "sasl.password=second")
	former := s.properties("former", "sasl.username=orders", "sasl.mechanism=SCRAM-SHA-512")
	expect(t, 4, "topic list"+login)
	expect(t, 0, "topic list"+former)
	expect(t, 0, "link users old --dump dump --replace", "büro SCRAM-SHA-512 unchanged", "orders SCRAM-SHA-256 added",
		"orders SCRAM-SHA-512 deleted")
	expect(t, 4, "topic list"+former)
	expect(t, 0, "topic list"+login)
}
