package group

import (
	"context"
	"errors"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
)

func TestShareGroupIsNotCalledMissingAfterAFailedRequest(t *testing.T) {
	failure := errors.New("the network is down")
	client, err := kgo.NewClient(kgo.RequestRetries(0),
		kgo.Dialer(func(context.Context, string, string) (net.Conn, error) { return nil, failure }))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := describeShareGroup(&cli.Session{Client: client, Ctx: t.Context()}, "g"); !errors.Is(err, failure) {
		t.Errorf("got %v, want %v", err, failure)
	}
}
