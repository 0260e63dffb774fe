//go:build integration && long && linux

package containers

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

const hint = "unable to reach the advertised address"

// run starts the default image as the container firn, and waits until it is ready.
func run(t *testing.T, flags string) {
	t.Helper()
	cleanUp(t)
	sh(t, "docker build -t firn . && docker run -d --name firn "+flags+" firn")
	awaitReady(t)
}

func awaitReady(t *testing.T) {
	t.Helper()
	sh(t, "until docker exec firn /firn healthcheck; do docker top firn; sleep 0.2; done")
}

// roundTrip produces and consumes from the host. The broker must advertise the published port, because only Linux
// hosts can reach a container's own address.
func roundTrip(t *testing.T, address string) {
	t.Helper()
	kcat := "kcat -b " + address
	expect(t, kcat+" -L", " at "+address)
	expect(t, "echo hello | "+kcat+" -P -t t; "+kcat+" -C -t t -e", "hello")
}

func expectConsoleAndRegistry(t *testing.T) {
	t.Helper()
	expect(t, "curl -fsSL http://127.0.0.1:9644", "<html")
	expect(t, `curl -fsS --retry 9 --json '{"schema":"\"int\""}' http://127.0.0.1:8081/subjects/s/versions`, `"id":1`)
}

func TestLongDockerRunServesTheHost(t *testing.T) {
	run(t, "-p 127.0.0.1:9092:9092 -p 127.0.0.1:9644:9644 -p 127.0.0.1:8081:8081")
	roundTrip(t, "127.0.0.1:9092")
	expectConsoleAndRegistry(t)
	expect(t, "docker exec firn /firn consume t", "hello")
	expect(t, "docker exec firn firn consume t", "hello")
	sh(t, "docker restart firn")
	awaitReady(t)
	expect(t, "firn consume t", "hello")
	if log := sh(t, "docker logs firn 2>&1"); strings.Contains(log, hint) {
		t.Errorf("a warning although clients can connect:\n%s", log)
	}
	expect(t, "docker exec firn sh 2>&1 || true", "executable file not found")
}

func TestLongAnotherHostPortNeedsOneVariable(t *testing.T) {
	run(t, "-p 19092:9092")
	expect(t, "docker logs firn 2>&1; docker rm -fv firn", "set FIRN_ADVERTISED_LISTENERS=")
	run(t, "-p 19092:9092 -e FIRN_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:19092")
	roundTrip(t, "127.0.0.1:19092")
}

func TestLongARestoredNodeServesTheHost(t *testing.T) {
	bucket := t.TempDir()
	sh(t, "chown 65532 "+bucket)
	flags := "-p 9092:9092 -v " + bucket + ":/bucket -e FIRN_OBJECT_STORE=file:///bucket -e FIRN_TIER_ROLL_MS=1000"
	run(t, flags)
	roundTrip(t, "127.0.0.1:9092")
	sh(t, "until docker logs firn 2>&1 | grep 'uploaded segment.*partition=t-0'; do sleep 1; done; docker stop firn; docker rm -v firn")
	flags += " -v restored:/var/lib/firn"
	sh(t, "docker run --rm "+flags+" firn restore")
	run(t, flags)
	expect(t, "firn consume t", "hello")
}

func TestLongTheHostsNetworkStaysClosed(t *testing.T) {
	run(t, "--network host")
	roundTrip(t, "127.0.0.1:9092")
	expect(t, "ss -Hltn sport 9092", "127.0.0.1:9092")
}

func TestLongAWildcardListenerServesContainersAndWarnsOfTheHost(t *testing.T) {
	sh(t, "docker network create apps")
	run(t, "--network apps -p 19092:9092 -e FIRN_LISTENERS=PLAINTEXT://:9092")
	const client = "docker run -i --rm --network apps -e FIRN_BROKERS=firn:9092 firn "
	expect(t, client+"topic create t; echo hello | "+client+"produce t; "+client+"consume t", "hello")
	log := sh(t, "kcat -b 127.0.0.1:19092 -L; kcat -b 127.0.0.1:19092 -L; docker logs firn 2>&1")
	if strings.Count(log, hint) != 1 {
		t.Errorf("want one warning:\n%s", log)
	}
}

// The fastest of five starts counts, because other work on the machine only adds time.
func TestLongABrokerIsReadyWithinASecond(t *testing.T) {
	var took []time.Duration
	for range 5 {
		run(t, "")
		text := sh(t, "docker inspect -f '{{.State.StartedAt}}' firn; docker logs -t firn 2>&1 | grep 'broker is ready'")
		var times []time.Time
		for _, stamp := range regexp.MustCompile(`(?m)^\S+`).FindAllString(text, 2) {
			parsed, err := time.Parse(time.RFC3339Nano, stamp)
			if err != nil {
				t.Fatal(err)
			}
			times = append(times, parsed)
		}
		took = append(took, times[1].Sub(times[0]))
		sh(t, "docker rm -fv firn")
	}
	t.Log("ready after", took)
	if slices.Min(took) > time.Second {
		t.Error("no broker was ready within a second")
	}
}

func TestLongTestcontainersNeedOnlyTheImageName(t *testing.T) {
	sh(t, "export DOCKER_BUILDKIT=1\n"+examples(t, "guides/testing.md", "sh")[0])
	// The reaper, the checks, and finding the host from inside a container need images from a registry.
	t.Setenv("TESTCONTAINERS_HOST_OVERRIDE", "localhost")
	t.Setenv("TESTCONTAINERS_CONNECTION_MODE", "docker_host")
	t.Setenv("TESTCONTAINERS_RYUK_DISABLED", "true")
	t.Setenv("TESTCONTAINERS_CHECKS_DISABLE", "true")
	for _, test := range []struct{ name, command, want string }{
		{"Go", `"$FIRN_TESTCONTAINERS/round-trip"`, "kraft\nexit status 0"},
		{"Python", `"$FIRN_TESTCONTAINERS/bin/python" round_trip.py`, "zookeeper\nkraft"},
		{
			"Java", `java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$FIRN_TESTCONTAINERS/jars/*" RoundTrip.java`,
			"apache\nconfluent\nzookeeper\nkraft",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			cleanUp(t)
			expect(t, "cd integration/tools/testcontainers; "+test.command+" firn-testcontainers:7.6.0", test.want)
		})
	}
}
