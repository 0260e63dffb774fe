package export

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/export/worker"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/table/catalog"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/open"
)

// WorkerCommand returns the hidden command for the export process, which a node starts to export topics that set
// firn.export.table.
func WorkerCommand() *cobra.Command {
	return &cobra.Command{
		Use: worker.CommandName, Short: "Export tables for the node that started this process", Hidden: true,
		Args: cli.Takes(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			node, err := net.FileConn(os.Stdin)
			if err != nil {
				return errors.New("only a node runs this command: set firn.export.table on a topic, or use `firn export`")
			}
			cli.LowerPriority(cmd.Context())
			// If memory runs out, Linux should kill this process rather than the node. Errors are ignored, because these files
			// exist only on Linux.
			_ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0)
			_ = os.WriteFile("/proc/self/comm", []byte("firn-export"), 0)
			conn, ended := worker.New(node, workerOptions()), make(chan struct{})
			go func() {
				defer close(ended)
				conn.Run(cmd.Context())
			}()
			<-conn.Closed()
			select {
			case <-ended:
			case <-time.After(worker.ExitTimeout):
				// Exit even if an export hangs, because the node may no longer be there to kill this process.
			}
			return nil
		},
	}
}

func workerOptions() worker.Options {
	return worker.Options{
		FS: vfs.OS(), Runner: thisRunner(), IsDead: isDead,
		OpenTable: func(ctx context.Context, options catalog.Options) (*catalog.Handle, error) {
			options.Store = storeDependencies(io.Discard)
			return catalog.Open(ctx, options)
		},
		OpenBucket: func(ctx context.Context, url string) (objectstore.Bucket, func() error, error) {
			bucket, err := open.ForCommand(ctx, url)
			if err != nil {
				return nil, nil, err
			}
			return bucket, bucket.Close, nil
		},
	}
}
