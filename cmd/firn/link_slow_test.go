//go:build integration

package main

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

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
