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
		expect(t, 0, commands[0][1], words...)
		if t.Failed() {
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
