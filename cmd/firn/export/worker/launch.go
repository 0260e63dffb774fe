package worker

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// CommandName is the name of the hidden command that runs the worker. The command's standard input is the connection to
// its node.
const CommandName = "export-worker"

const (
	// ExitTimeout is how long the export process may take to exit once its connection to the node is closed.
	ExitTimeout = 2 * time.Second
	// maxStderr is how much of the export process's stderr is kept for an error message. It fits a panic message and the
	// first stack trace.
	maxStderr = 4 << 10
)

// Launch is a tables.Launcher that runs this executable as a child process.
func Launch() (net.Conn, func() error, error) {
	program := "/proc/self/exe" // the running binary, even if an upgrade has replaced the file
	if _, err := os.Stat(program); err != nil {
		if program, err = os.Executable(); err != nil {
			return nil, nil, err
		}
	}
	ours, theirs, err := socketPair()
	if err != nil {
		return nil, nil, err
	}
	defer ours.Close()
	defer theirs.Close()
	conn, err := net.FileConn(ours)
	if err != nil {
		return nil, nil, err
	}
	var stderr head
	cmd := exec.CommandContext(context.Background(), program, CommandName)
	cmd.Args[0], cmd.Stdin, cmd.Stderr, cmd.WaitDelay = os.Args[0], theirs, &stderr, ExitTimeout
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // own process group, so Ctrl-C reaches only the node
	if err := cmd.Start(); err != nil {
		_ = conn.Close()
		return nil, nil, err
	}
	return conn, func() error { return await(cmd, &stderr) }, nil
}

// await waits up to ExitTimeout for the export process to exit, and then kills it. It does not wait for the kill to
// take effect, because the process may be stuck in a disk operation.
func await(cmd *exec.Cmd, stderr *head) error {
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	select {
	case err := <-ended:
		if err != nil && len(*stderr) > 0 {
			return fmt.Errorf("%w: %s", err, bytes.TrimSpace(*stderr))
		}
		return err
	case <-time.After(ExitTimeout):
		return cmd.Process.Kill()
	}
}

func socketPair() (ours, theirs *os.File, err error) {
	// Block forks until close-on-exec is set; a child that inherited a socket would keep the connection open.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	ends, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}
	syscall.CloseOnExec(ends[0])
	syscall.CloseOnExec(ends[1])
	return os.NewFile(uintptr(ends[0]), "worker"), os.NewFile(uintptr(ends[1]), "node"), nil
}

// head is an io.Writer that keeps the first maxStderr bytes and discards the rest.
type head []byte

func (h *head) Write(data []byte) (int, error) {
	*h = append(*h, data[:min(len(data), maxStderr-len(*h))]...)
	return len(data), nil
}
