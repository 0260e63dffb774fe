//go:build linux

package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/launch"
)

// assistCommand is the argument by which this program, started once more, does what a row needs besides its brokers
// and what it measures: what is timed must not wait for it in a scheduler of Go's.
const assistCommand = "assist"

// assistance is what it is told as JSON, and does until its input ends. It answers each further line with its progress.
type assistance struct {
	Proxy    string        // address of the store to stand before; it says at which address it does
	SlowRate float64       // with Proxy: the bytes per second of a slow store; 0 adds no delay
	Distant  bool          // be the model of Amazon S3, and say at which address
	Plain    *replay.Plain // make these requests, and say how long they took
	Echo     bool          // be an echo server, and say at which address
	Fetch    *replay.Fetch // its progress is in bytes
	Uncached string        // with Fetch: the log directory, if what is read is to come from the disk each time
	Burn     float64       // if nothing else: the share of its processor to use up; its progress is in nanoseconds
}

// assistant is such a process.
type assistant struct {
	bench    *bench
	cmd      *exec.Cmd
	input    io.WriteCloser
	output   *bufio.Reader
	says     string // its first line, without the end
	messages bytes.Buffer
}

// aside is the client's processor, whenever the client does not want it.
func aside() launch.Place { return launch.Place{CPU: launch.AnyCPU, Idle: true} }

// assist starts one, and returns when it says that it is at work. The context's end kills it.
func (b *bench) assist(ctx context.Context, place launch.Place, work assistance) (*assistant, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	args := place.Command(program, assistCommand)
	a := &assistant{bench: b, cmd: exec.CommandContext(ctx, args[0], args[1:]...)}
	a.cmd.Stderr = &a.messages
	output, err := a.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	a.output = bufio.NewReader(output)
	if a.input, err = a.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if err := a.cmd.Start(); err != nil {
		return nil, fmt.Errorf("start what goes on beside: %w", err)
	}
	b.beside = append(b.beside, a.cmd.Process.Pid)
	if a.says, err = a.ask(work); err != nil {
		return nil, errors.Join(err, a.stop())
	}
	return a, nil
}

func (a *assistant) ask(question any) (answer string, err error) {
	if err = json.NewEncoder(a.input).Encode(question); err == nil {
		answer, err = a.output.ReadString('\n')
	}
	if err != nil {
		return "", fmt.Errorf("what goes on beside says nothing: %w", err)
	}
	return strings.TrimSpace(answer), nil
}

func (a *assistant) progress() (int64, error) {
	answer, err := a.ask(nil)
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(answer, 10, 64)
}

// stop ends it and waits for that, unless it is nil or has been stopped.
func (a *assistant) stop() error {
	if a == nil || a.cmd.ProcessState != nil {
		return nil
	}
	a.bench.beside = slices.DeleteFunc(a.bench.beside, func(pid int) bool { return pid == a.cmd.Process.Pid })
	_ = a.input.Close() // it may have ended
	if err := a.cmd.Wait(); err != nil {
		return fmt.Errorf("what goes on beside: %w: %s", err, a.messages.String())
	}
	return nil
}

// runAssistant is the other side of assist.
func runAssistant(ctx context.Context, input io.Reader, output io.Writer) error {
	questions := json.NewDecoder(input)
	var work assistance
	if err := questions.Decode(&work); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var progress atomic.Int64
	go func() { // ends with the input, or with the process
		for questions.Decode(new(any)) == nil {
			fmt.Fprintln(output, progress.Load())
		}
		cancel()
	}()
	switch {
	case work.Fetch != nil:
		work.Fetch.Progress = &progress
		if work.Uncached != "" {
			work.Fetch.AtEnd = func(partition int) error { return evict(work.Uncached, work.Fetch.Topic, partition) }
		}
		fmt.Fprintln(output, "reading")
		_, err := work.Fetch.Run(ctx)
		return err
	case work.Echo:
		listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		fmt.Fprintln(output, listener.Addr())
		return replay.Echo(ctx, listener)
	case work.Distant:
		return serveDistant(ctx, func(address string) { fmt.Fprintln(output, address) })
	case work.Plain != nil:
		took, err := work.Plain.Run(ctx)
		if err == nil {
			fmt.Fprintln(output, took)
		}
		return err
	case work.Proxy != "":
		store, err := newSlowStore(ctx, work.Proxy, work.SlowRate)
		if err != nil {
			return err
		}
		fmt.Fprintln(output, store.address)
		<-ctx.Done()
		return store.close()
	}
	fmt.Fprintln(output, "burning")
	return burn(ctx, work.Burn, &progress)
}
