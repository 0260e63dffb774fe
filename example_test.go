package firn_test

import (
	"context"
	"fmt"
	"os"

	"github.com/firnlog/firn"
)

// This example runs a broker on free ports and in a temporary directory. In tests, package firntest does the same in
// one line.
func Example() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "firn-example-")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer os.RemoveAll(dir)
	cfg := firn.Defaults().In(dir)
	cfg.Listeners = []firn.Listener{{Name: "PLAINTEXT", Address: "127.0.0.1:0"}}
	cfg.HTTPListener = "127.0.0.1:0"
	broker, err := firn.Start(ctx, cfg, firn.Dependencies{})
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println("clients connect to a port above 0:", broker.Addr() != "127.0.0.1:0", "ready:", broker.Ready() == nil)
	if err := broker.Stop(ctx); err != nil {
		fmt.Println(err)
	}
	// Output: clients connect to a port above 0: true ready: true
}
