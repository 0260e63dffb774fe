package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/testcontainers/testcontainers-go/modules/kafka"
	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	if err := run(os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func run(image string) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	container, err := kafka.Run(ctx, image)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, container.Terminate(ctx)) }()
	brokers, err := container.Brokers(ctx)
	if err != nil {
		return err
	}
	if err := roundTrip(ctx, brokers); err != nil {
		return err
	}
	if err := container.Stop(ctx, nil); err != nil {
		return err
	}
	state, err := container.State(ctx)
	if err == nil {
		fmt.Println("exit status", state.ExitCode)
	}
	return err
}

func roundTrip(ctx context.Context, brokers []string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics("t"),
		kgo.ConsumerGroup("g"))
	if err != nil {
		return err
	}
	defer client.Close()
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte("kraft")}).FirstErr(); err != nil {
		return err
	}
	fetches := client.PollFetches(ctx)
	fetches.EachRecord(func(r *kgo.Record) { fmt.Println(string(r.Value)) })
	return fetches.Err()
}
