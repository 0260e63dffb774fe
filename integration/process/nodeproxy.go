//go:build integration

package process

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"
)

// nodeProxy carries all connections between the nodes of a cluster, and cuts one node off from the others. Nodes are
// named by their place in the cluster.
type nodeProxy struct {
	t       testing.TB
	running sync.WaitGroup
	fronts  []*front // used by the test's goroutine only

	mu   sync.Mutex  // guards the fields below
	pids map[int]int // by node
	cut  *cut        // nil while everything passes
}

// front is a listener of the proxy for one address of a node.
type front struct {
	listener net.Listener
	node     int
	address  string
	hangUp   context.CancelFunc // closes its connections
}

// cut is a time in which nothing passes between one node and the others.
type cut struct {
	node int
	// silent connections stay open, and what was sent arrives after the cut. Others end when they are used.
	silent bool
	over   chan struct{}
}

func newNodeProxy(t testing.TB) *nodeProxy {
	p := &nodeProxy{t: t, pids: map[int]int{}}
	t.Cleanup(p.running.Wait)
	return p
}

// admit tells which process a node is.
func (p *nodeProxy) admit(node, pid int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pids[node] = pid
}

// cutOff parts a node from the others until heal is called.
func (p *nodeProxy) cutOff(node int, silent bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cut = &cut{node: node, silent: silent, over: make(chan struct{})}
}

func (p *nodeProxy) heal() {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.cut.over)
	p.cut = nil
}

// restart closes the listeners in front of a node and their connections, and listens again after some time.
func (p *nodeProxy) restart(node int, down time.Duration) {
	p.t.Helper()
	var stopped []*front
	p.fronts = slices.DeleteFunc(p.fronts, func(f *front) bool {
		if f.node == node {
			_ = f.listener.Close()
			f.hangUp()
			stopped = append(stopped, f)
		}
		return f.node == node
	})
	<-time.After(down)
	for _, f := range stopped {
		p.forward(p.listen(f.listener.Addr().String()), node, f.address)
	}
}

func (p *nodeProxy) listen(address string) net.Listener {
	p.t.Helper()
	listener, err := net.Listen("tcp", address)
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { _ = listener.Close() })
	return listener
}

// forward connects those who come to a listener with the address of a node.
func (p *nodeProxy) forward(listener net.Listener, to int, address string) {
	ctx, hangUp := context.WithCancel(p.t.Context())
	p.fronts = append(p.fronts, &front{listener, to, address, hangUp})
	p.running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			p.running.Go(func() { p.connect(ctx, conn, to, address) })
		}
	})
}

func (p *nodeProxy) connect(ctx context.Context, caller net.Conn, to int, address string) {
	defer caller.Close()
	from, found := p.dialler(caller)
	if !found || !p.passes(from, to) {
		return
	}
	called, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer called.Close()
	ctx, end := context.WithCancel(ctx)
	defer end()
	carry := func(source, sink net.Conn) {
		defer end()
		buffer := make([]byte, 32<<10)
		for {
			n, err := source.Read(buffer)
			if !p.passes(from, to) || err != nil { // nor does the end of a connection pass a cut
				return
			}
			if _, err := sink.Write(buffer[:n]); err != nil {
				return
			}
		}
	}
	p.running.Go(func() { carry(caller, called) })
	p.running.Go(func() { carry(called, caller) })
	<-ctx.Done()
}

// passes reports whether something gets from one node to another. It waits for the end of a silent cut.
func (p *nodeProxy) passes(from, to int) bool {
	p.mu.Lock()
	cut := p.cut
	p.mu.Unlock()
	if cut == nil || (cut.node == from) == (cut.node == to) {
		return true
	}
	if !cut.silent {
		return false
	}
	select {
	case <-cut.over:
		return true
	case <-p.t.Context().Done():
		return false
	}
}

// dialler finds the node that has the other end of a connection among its descriptors: on loopback all come from the
// same address.
func (p *nodeProxy) dialler(conn net.Conn) (node int, found bool) {
	socket, err := otherEnd(conn)
	if err != nil {
		if !errors.Is(err, os.ErrNotExist) { // the caller may have reset the connection
			p.t.Errorf("find the other end of a connection: %v", err)
		}
		return 0, false
	}
	p.mu.Lock()
	pids := maps.Clone(p.pids)
	p.mu.Unlock()
	for node, pid := range pids {
		descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid)) // the pattern is well-formed
		for _, descriptor := range descriptors {
			if target, err := os.Readlink(descriptor); err == nil && target == socket {
				return node, true
			}
		}
	}
	return 0, false
}
