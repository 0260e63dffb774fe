// Java and OpenSSL accept certificates with a negative serial number, and peers send such CAs in their chains.
//go:debug x509negativeserial=1

package main

import (
	"context"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/firnlog/firn/cmd/firn/cli"
)

// streams are stdin, stdout and stderr. Tests pass their own.
type streams struct {
	in  io.Reader
	out io.Writer
	err io.Writer
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal kills the process at once
	ctx = cli.WithProfiles(cli.OwnProcess(ctx), cli.UserProfiles())
	status := run(ctx, os.Args[1:], streams{in: os.Stdin, out: os.Stdout, err: os.Stderr})
	os.Exit(status)
}

// run executes one command line and returns the exit status.
func run(ctx context.Context, args []string, std streams) int {
	root := rootCommand()
	root.SetArgs(args)
	root.SetIn(std.in)
	root.SetOut(std.out)
	root.SetErr(std.err)
	err := root.ExecuteContext(ctx)
	cli.PrintError(ctx, std.err, err)
	return cli.ExitStatus(err)
}
