//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"strings"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/bench/report"
	"github.com/firnlog/firn/integration/launch"
	"github.com/firnlog/firn/internal/security/keystore/certtest"
)

// cipherSuite is the one that both brokers must choose.
const cipherSuite = "TLS_AES_128_GCM_SHA256"

func tlsRows() []entry {
	const consumers = 8
	load := plainLoad(1<<20, record.None)
	row := func(name, class, what string) report.Row {
		return report.Row{
			Name: name, Section: "TLS", Class: class, What: what + ", over TLS 1.3 with " + cipherSuite,
			Subject: "firn", Base: "Kafka", ByName: true, Seconds: 140,
			Metrics: []report.Metric{report.Rate, report.CPUPerGB, report.P50, report.P99, report.Busy, report.Calls},
		}
	}
	withClient := row("rdkafka-producer-tls", "A", "Like `rdkafka-producer-perf`")
	withClient.Metrics = []report.Metric{report.Messages, report.Rate, report.CPUPerGB, report.Busy}
	consume := row("tls-consume", "–", fmt.Sprintf("Like `consume-hot-%d`", consumers))
	consume.Goals = []report.Goal{{Metric: report.Rate, Value: 1.5}, {Metric: report.CPUPerGB, AtMost: true, Value: 0.6}}
	return []entry{{
		Row: row("tls-produce", load.class, load.what()),
		run: func(ctx context.Context, b *bench) (report.Result, error) { return b.produceOverTLS(ctx, load) },
	}, {
		Row: consume,
		run: func(ctx context.Context, b *bench) (report.Result, error) {
			return b.consumeRow(ctx, consumers, b.brokerWithTLS)
		},
	}, {
		Row: withClient,
		run: func(ctx context.Context, b *bench) (report.Result, error) {
			return b.clientRow(ctx, func(*bench) client { return rdkafkaProducer(client{overTLS: true}) })
		},
	}}
}

func (b *bench) produceOverTLS(ctx context.Context, load produceLoad) (report.Result, error) {
	batch, err := b.events.Encode(load.shape, time.Now().UnixMilli(), 1)
	if err != nil {
		return report.Result{}, err
	}
	var sides []*side
	for _, kind := range []brokerKind{b.rival(firnOS), firnOS} {
		r, err := b.brokerWithTLS(ctx, kind)
		if err != nil {
			return report.Result{}, err
		}
		sides = append(sides, b.produceOn(r, load, batch))
	}
	return b.compare(ctx, comparison{base: sides[0], subject: *sides[1], steady: report.Rate})
}

// brokerWithTLS takes the place of the shared broker of a kind. Its Address has TLS; topics are made without.
func (b *bench) brokerWithTLS(ctx context.Context, kind brokerKind) (*running, error) {
	b.remove(kind)
	return b.shared(kind+"-tls", func(dir string) (*running, error) {
		member, address, err := launch.AloneWithSSL(ctx)
		if err != nil {
			return nil, err
		}
		ca := certtest.NewCA("bench")
		started, err := b.launch(ctx, kind, dir, member, "ssl.cipher.suites="+cipherSuite, "ssl.keystore.type=PEM",
			"ssl.keystore.location="+certtest.Write(dir, "broker.pem", ca.Issue("broker", "127.0.0.1").PEM()),
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL",
			"log.initial.task.delay.ms=1000")
		if err != nil {
			return nil, err
		}
		started.Address, _, _ = strings.Cut(started.Address, ",")
		r, err := connect(kind, started)
		if err != nil {
			return nil, err
		}
		r.caFile = certtest.Write(dir, "ca.pem", ca.PEM())
		r.Address, r.tls = address, &tls.Config{
			ServerName: "127.0.0.1", RootCAs: ca.Pool(), DynamicRecordSizingDisabled: true, VerifyConnection: checkSuite,
		}
		return r, nil
	})
}

func checkSuite(state tls.ConnectionState) error {
	if chosen := tls.CipherSuiteName(state.CipherSuite); chosen != cipherSuite {
		return fmt.Errorf("the broker has chosen %s, not %s", chosen, cipherSuite)
	}
	return nil
}
