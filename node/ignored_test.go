package node

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/node/config"
)

func TestHealthNamesTheSettingsThatAreIgnored(t *testing.T) {
	cfg, err := config.Load(config.Sources{
		FileName: "f", File: []byte("logs.dir=x\ncreate.topic.policy.class.name=com.example.Policy\nnum.io.threads=8"),
		Environ: []string{"KAFKA_PORT_9092_TCP=tcp://127.0.0.1:9092", "KAFKA_MIN_INSYNC_REPLICA=2"},
		DataDir: t.TempDir(), Set: []string{"listeners=PLAINTEXT://127.0.0.1:0", "firn.http.listener=127.0.0.1:0"},
	})
	if err != nil {
		t.Fatal(err)
	}
	node, err := Start(t.Context(), cfg, Dependencies{})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Stop(context.Background())
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("http://" + node.front.httpAddress + view.PathHealth)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	const want = "3 settings are ignored on node 1: KAFKA_MIN_INSYNC_REPLICA, create.topic.policy.class.name, logs.dir."
	if body, _ := io.ReadAll(response.Body); !strings.Contains(string(body), want) {
		t.Errorf("health is %s", body)
	}
}
