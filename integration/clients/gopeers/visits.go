package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"io"
	"os"
	"strconv"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl"
	"github.com/segmentio/kafka-go/sasl/plain"
	kafkascram "github.com/segmentio/kafka-go/sasl/scram"
	"github.com/xdg-go/scram"
)

const visitFetchBytes = 10_000

// visit is what a client does on a secured node: see visits_test.go.
type visit struct {
	Broker, Topic, CA, Identity string
	Mechanism, User, Secret     string
	Write, Read                 int
	Pause                       int64 // in ms
}

func visits(ctx context.Context, lib library, stdin io.Reader, stdout io.Writer) error {
	var all []visit
	if err := json.NewDecoder(stdin).Decode(&all); err != nil {
		return err
	}
	for _, v := range all {
		secure, err := v.tls()
		if err != nil {
			return err
		}
		keys, err := lib.visit(ctx, v, secure)
		outcome := map[string]any{"keys": keys}
		if err != nil {
			outcome["error"] = err.Error()
		}
		if err := json.NewEncoder(stdout).Encode(outcome); err != nil {
			return err
		}
	}
	return nil
}

func (v visit) tls() (*tls.Config, error) {
	ca, err := os.ReadFile(v.CA)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(ca)
	if v.Mechanism == "" {
		config.Certificates = make([]tls.Certificate, 1)
		config.Certificates[0], err = tls.LoadX509KeyPair(v.Identity, v.Identity)
	}
	return config, err
}

// write has each record sent, with a pause after it.
func (v visit) write(send func(key []byte) error) error {
	for i := range v.Write {
		if err := send([]byte(strconv.Itoa(i))); err != nil {
			return err
		}
		<-time.After(time.Duration(v.Pause) * time.Millisecond)
	}
	return nil
}

func (s saramaClient) visit(ctx context.Context, v visit, secure *tls.Config) (keys []string, err error) {
	config := s.config()
	config.Consumer.Fetch.Default = visitFetchBytes
	config.Metadata.Retry.Backoff = linger
	config.Net.TLS.Enable, config.Net.TLS.Config = true, secure
	login := &config.Net.SASL
	login.Enable, login.Mechanism = v.Mechanism != "", sarama.SASLMechanism(v.Mechanism)
	login.User, login.Password, login.TokenProvider = v.User, v.Secret, saramaToken(v.Secret)
	login.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &saramaSCRAM{mechanism: v.Mechanism} }
	producer, err := sarama.NewSyncProducer([]string{v.Broker}, config)
	if err != nil {
		return nil, err
	}
	defer func() { _ = producer.Close() }()
	err = v.write(func(key []byte) error {
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: v.Topic, Key: encoder(key)})
		return err
	})
	if err != nil {
		return nil, err
	}
	consumer, err := sarama.NewConsumer([]string{v.Broker}, config)
	if err != nil {
		return nil, err
	}
	defer func() { _ = consumer.Close() }()
	partition, err := consumer.ConsumePartition(v.Topic, 0, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = partition.Close() }()
	for len(keys) < v.Read {
		select {
		case message := <-partition.Messages():
			keys = append(keys, string(message.Key))
		case err := <-partition.Errors():
			return keys, err
		case <-ctx.Done():
			return keys, ctx.Err()
		}
	}
	return keys, nil
}

type saramaToken string

// Token implements sarama.AccessTokenProvider.
func (t saramaToken) Token() (*sarama.AccessToken, error) {
	return &sarama.AccessToken{Token: string(t)}, nil
}

// saramaSCRAM is the client's side of SCRAM, which sarama leaves to its users.
type saramaSCRAM struct {
	*scram.ClientConversation
	mechanism string
}

// Begin implements sarama.SCRAMClient.
func (s *saramaSCRAM) Begin(user, password, authzID string) error {
	hash := scram.SHA256
	if s.mechanism == sarama.SASLTypeSCRAMSHA512 {
		hash = scram.SHA512
	}
	client, err := hash.NewClient(user, password, authzID)
	if err == nil {
		s.ClientConversation = client.NewConversation()
	}
	return err
}

// visit writes through the library's Transport and reads through its Dialer, each of which has its own code to log in.
func (kafkaGo) visit(ctx context.Context, v visit, secure *tls.Config) (keys []string, err error) {
	var login sasl.Mechanism
	switch v.Mechanism {
	case "PLAIN":
		login = plain.Mechanism{Username: v.User, Password: v.Secret}
	case "SCRAM-SHA-256":
		login, err = kafkascram.Mechanism(kafkascram.SHA256, v.User, v.Secret)
	case "SCRAM-SHA-512":
		login, err = kafkascram.Mechanism(kafkascram.SHA512, v.User, v.Secret)
	}
	if err != nil {
		return nil, err
	}
	transport := &kafka.Transport{TLS: secure, SASL: login, MetadataTopics: []string{v.Topic}}
	defer transport.CloseIdleConnections()
	writer := &kafka.Writer{
		Addr: kafka.TCP(v.Broker), Topic: v.Topic, Transport: transport, BatchSize: 1, RequiredAcks: kafka.RequireAll,
	}
	defer func() { _ = writer.Close() }()
	err = v.write(func(key []byte) error { return writer.WriteMessages(ctx, kafka.Message{Key: key}) })
	if err != nil {
		return nil, err
	}
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers: []string{v.Broker}, Topic: v.Topic, MaxBytes: visitFetchBytes, MaxWait: time.Second,
		Dialer: &kafka.Dialer{TLS: secure, SASLMechanism: login},
	})
	defer func() { _ = reader.Close() }()
	for len(keys) < v.Read {
		message, err := reader.ReadMessage(ctx)
		if err != nil {
			return keys, err
		}
		keys = append(keys, string(message.Key))
	}
	return keys, nil
}
