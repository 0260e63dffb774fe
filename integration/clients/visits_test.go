//go:build integration

package clients

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	saslplain "github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/firnlog/firn/integration/process"
)

// visit is what a client does over TLS as one user. It writes records with the keys 0, 1, 2 and so on to partition 0,
// one at a time. Then it reads from the start, and asks for visitFetchBytes a fetch. A program does visits in turn:
//
//	PROGRAM   < a list of visits in JSON
//	          > a line of JSON for each: its outcome
type visit struct {
	Broker    string `json:"broker"`
	Topic     string `json:"topic"`
	CA        string `json:"ca"`        // a PEM file
	Identity  string `json:"identity"`  // a PEM file with a key and its certificate, if there is no mechanism
	Mechanism string `json:"mechanism"` // of SASL
	User      string `json:"user"`
	Secret    string `json:"secret"` // a password or a token
	Write     int    `json:"write"`
	Read      int    `json:"read"`
	Pause     int64  `json:"pause"`    // in ms, after each record that is written
	Patience  int64  `json:"patience"` // in ms, for clients that try again and again
}

const visitFetchBytes = 10_000

// outcome is the keys that a visit has read, or the error that has ended it.
type outcome struct {
	Keys  []string `json:"keys"`
	Error string   `json:"error"`
}

// visitor is a client that does visits.
type visitor func(t *testing.T, visits []visit) []outcome

// programVisitor runs a program once for all visits.
func programVisitor(open func(*testing.T, *process.Node) peer, args ...string) visitor {
	return func(t *testing.T, visits []visit) []outcome {
		t.Helper()
		p := open(t, &process.Node{}).(program)
		return runVisits(t, process.Command{Path: p.path, Args: append(p.args, args...), Env: p.env}, visits)
	}
}

func javaVisits(t *testing.T, visits []visit) []outcome {
	t.Helper()
	return runVisits(t, java(t, "256m", "Visits", t.TempDir()), visits)
}

func runVisits(t *testing.T, command process.Command, visits []visit) []outcome {
	t.Helper()
	stdin, err := json.Marshal(visits)
	if err != nil {
		t.Fatal(err)
	}
	command.Stdin = string(stdin)
	lines, outcomes := json.NewDecoder(strings.NewReader(command.Output(t))), make([]outcome, len(visits))
	for i := range outcomes {
		if err := lines.Decode(&outcomes[i]); err != nil {
			t.Fatalf("the outcome of %s: %v", visits[i].Topic, err)
		}
	}
	return outcomes
}

// oneByOne is a visitor that needs no program of ours.
func oneByOne(do func(*testing.T, visit) outcome) visitor {
	return func(t *testing.T, visits []visit) (outcomes []outcome) {
		for _, v := range visits {
			outcomes = append(outcomes, do(t, v))
		}
		return outcomes
	}
}

func franzVisit(t *testing.T, v visit) (result outcome) {
	client := process.Other(t, v.Broker).Client(append(franzLogin(t, v), kgo.FetchMaxPartitionBytes(visitFetchBytes))...)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Duration(v.Patience)*time.Millisecond)
	defer cancel()
	if err := client.Ping(ctx); err != nil {
		return outcome{Error: err.Error()}
	}
	for _, key := range keysUpTo(v.Write) {
		if err := client.ProduceSync(ctx, &kgo.Record{Topic: v.Topic, Key: []byte(key)}).FirstErr(); err != nil {
			return outcome{Error: err.Error()}
		}
		<-time.After(time.Duration(v.Pause) * time.Millisecond) // the session ages by the clock of another process
	}
	client.AddConsumeTopics(v.Topic)
	for len(result.Keys) < v.Read {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return outcome{Error: err.Error()}
		}
		fetches.EachRecord(func(r *kgo.Record) { result.Keys = append(result.Keys, string(r.Key)) })
	}
	return result
}

func franzLogin(t *testing.T, v visit) []kgo.Opt {
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	if ca, err := os.ReadFile(v.CA); err != nil || !config.RootCAs.AppendCertsFromPEM(ca) {
		t.Fatalf("no CA: %v", err)
	}
	if v.Mechanism == "" {
		identity, err := tls.LoadX509KeyPair(v.Identity, v.Identity)
		if err != nil {
			t.Fatal(err)
		}
		config.Certificates = []tls.Certificate{identity}
		return []kgo.Opt{kgo.DialTLSConfig(config)}
	}
	return []kgo.Opt{kgo.DialTLSConfig(config), kgo.SASL(map[feature]sasl.Mechanism{
		byPlain:    saslplain.Auth{User: v.User, Pass: v.Secret}.AsMechanism(),
		byScram256: scram.Auth{User: v.User, Pass: v.Secret}.AsSha256Mechanism(),
		byScram512: scram.Auth{User: v.User, Pass: v.Secret}.AsSha512Mechanism(),
		byToken:    oauth.Auth{Token: v.Secret}.AsMechanism(),
	}[feature(v.Mechanism)])}
}

// kcatVisit makes no pauses.
func kcatVisit(t *testing.T, v visit) outcome {
	login := []string{"security.protocol=SSL", "ssl.key.location=" + v.Identity, "ssl.certificate.location=" + v.Identity}
	if v.Mechanism != "" {
		login = []string{
			"security.protocol=SASL_SSL", "sasl.mechanism=" + v.Mechanism, "sasl.username=" + v.User, "sasl.password=" + v.Secret,
		}
	}
	run := func(stdin string, args ...string) process.Result {
		args = append(args, "-b", v.Broker, "-t", v.Topic, "-p", "0", "-m", "60", "-X", "ssl.ca.location="+v.CA)
		for _, setting := range login {
			args = append(args, "-X", setting)
		}
		return process.Command{Path: openKcat(t, nil).(kcat).path, Args: args, Stdin: stdin}.Run(t)
	}
	var result process.Result
	if v.Write > 0 {
		result = run(strings.Join(keysUpTo(v.Write), ":v\n")+":v\n", "-P", "-K", ":")
	}
	if result.Status == 0 {
		result = run("", "-C", "-o", "0", "-c", strconv.Itoa(v.Read), "-f", `%k\n`, "-X", "fetch.wait.max.ms=50",
			"-X", "max.partition.fetch.bytes="+strconv.Itoa(visitFetchBytes))
	}
	if result.Status != 0 {
		return outcome{Error: result.Stderr}
	}
	return outcome{Keys: strings.Fields(result.Stdout)}
}

func keysUpTo(end int) (keys []string) {
	for i := range end {
		keys = append(keys, strconv.Itoa(i))
	}
	return keys
}
