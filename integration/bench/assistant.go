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
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/launch"
)

// assistCommand is the argument by which this program, started once more, does what a row needs besides its brokers
// and what it measures: what is timed must not wait for it in a scheduler of Go's.
const assistCommand = "assist"

// assistance is what it is told as JSON, and does until its input ends.
type assistance struct {
	Proxy    string        // address of the store to stand before; it says at which address it does
	SlowRate float64       // with Proxy: the bytes per second of a slow store; 0 adds no delay
	Distant  bool          // be the model of Amazon S3, and say at which address
	Plain    *replay.Plain // make these requests, and say how long they took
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
	var work assistance
	if err := json.NewDecoder(input).Decode(&work); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { // ends with the input, or with the process
		_, _ = io.Copy(io.Discard, input) // an error is its end, too
		cancel()
	}()
	switch {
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
	return errors.New("no work is asked for")
}
