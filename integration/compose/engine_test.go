//go:build integration && linux

package compose

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/firnlog/firn/integration/process"
)

// engine stands in for a container engine. Each host has a network namespace on a bridge, and each run of a container
// has a root file system of its own. Nothing in it can reach the machine's network.
type engine struct {
	t         *testing.T
	dir       string
	hub       *os.File            // the namespace of the bridge and the clients
	hosts     map[string]*os.File // the namespaces of the containers
	addresses map[string]string   // by host
	published map[string]string   // localhost:PORT leads to HOST:PORT
}

func needEngine(t *testing.T) {
	t.Helper()
	if os.Geteuid() != 0 {
		process.Missing(t, "root", errors.New("namespaces and mounts need it"))
	}
	for _, program := range []string{"ip", "nsenter", "unshare", "openssl", "keytool"} {
		if _, err := exec.LookPath(program); err != nil {
			process.Missing(t, program, err)
		}
	}
}

func newEngine(t *testing.T, containers []container) *engine {
	e := &engine{
		t: t, dir: t.TempDir(), hosts: map[string]*os.File{}, addresses: map[string]string{}, published: map[string]string{},
	}
	e.hub = e.namespace()
	e.ip(e.hub, "link add name hub type bridge", "address add 192.0.2.1/24 dev hub", "link set dev hub up")
	for i, c := range containers {
		own, address := e.namespace(), fmt.Sprint("192.0.2.", 2+i)
		e.hosts[c.host], e.addresses[c.host] = own, address
		e.ip(e.hub, fmt.Sprintf("link add name port%d type veth peer name eth0 netns %s", i, pathOf(own)),
			fmt.Sprintf("link set dev port%d master hub up", i))
		e.ip(own, "address add "+address+"/24 dev eth0", "link set dev eth0 up", "link set dev lo up")
		if outer, inner, found := strings.Cut(c.port, ":"); found {
			e.published["localhost:"+outer] = c.host + ":" + inner
		}
	}
	return e
}

func pathOf(namespace *os.File) string {
	return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), namespace.Fd())
}

// away runs a function that changes the network namespace of its thread, and then changes it back.
func away(change func() error) error {
	runtime.LockOSThread()
	home, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return err
	}
	defer home.Close()
	err = change()
	if stuck := unix.Setns(int(home.Fd()), unix.CLONE_NEWNET); stuck != nil {
		return stuck // the thread stays locked, and ends with its goroutine
	}
	runtime.UnlockOSThread()
	return err
}

func (e *engine) namespace() (made *os.File) {
	e.check(away(func() (err error) {
		if err = unix.Unshare(unix.CLONE_NEWNET); err == nil {
			made, err = os.Open("/proc/thread-self/ns/net")
		}
		return err
	}))
	e.t.Cleanup(func() { made.Close() })
	return made
}

func (e *engine) check(err error) {
	e.t.Helper()
	if err != nil {
		e.t.Fatal(err)
	}
}

func (e *engine) ip(namespace *os.File, commands ...string) {
	e.t.Helper()
	process.Command{
		Path: "nsenter", Args: []string{"--net=" + pathOf(namespace), "ip", "-batch", "-"},
		Stdin: strings.Join(commands, "\n") + "\n",
	}.Output(e.t)
}

// dial connects to a container by its name, or through a published port.
func (e *engine) dial(ctx context.Context, address string) (conn net.Conn, err error) {
	if inner, found := e.published[address]; found {
		address = inner
	}
	host, port, _ := net.SplitHostPort(address)
	if e.addresses[host] == "" {
		return nil, fmt.Errorf("%s cannot be reached from here", address)
	}
	err = away(func() (err error) {
		if err = unix.Setns(int(e.hub.Fd()), unix.CLONE_NEWNET); err == nil {
			conn, err = new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(e.addresses[host], port))
		}
		return err
	})
	return conn, err
}

// image is what a container runs.
type image struct {
	dirs      map[string]int    // with their owners
	binds     map[string]string // from the machine, by their paths in the container
	env       []string
	user      int
	workDir   string
	entry     []string
	arguments []string
}

// firnImage follows the Dockerfile.
func firnImage(t *testing.T) image {
	t.Helper()
	stages := readDockerfile(t)
	_, made, _ := strings.Cut(stages[0][len(stages[0])-1].rest, "mkdir -p ")
	img := image{dirs: map[string]int{}, binds: map[string]string{"/firn": process.Firn(t)}}
	for _, line := range stages[1] {
		var err error
		switch words := strings.Fields(line.rest); line.name {
		case "COPY":
			from, to, owner := words[len(words)-2], words[len(words)-1], 0
			fmt.Sscanf(words[1], "--chown=%d", &owner) // without the flag it is root
			for dir := range strings.FieldsSeq(made) {
				for ; strings.HasPrefix(dir, from); dir = filepath.Dir(dir) {
					img.dirs[to+strings.TrimPrefix(dir, from)] = owner
				}
			}
		case "ENV":
			img.env = append(img.env, words...)
		case "USER":
			_, err = fmt.Sscanf(line.rest, "%d:", &img.user)
		case "WORKDIR":
			img.workDir = line.rest
		case "ENTRYPOINT":
			err = json.Unmarshal([]byte(line.rest), &img.entry)
		case "CMD":
			err = json.Unmarshal([]byte(line.rest), &img.arguments)
		}
		if err != nil {
			t.Fatalf("%s %s: %v", line.name, line.rest, err)
		}
	}
	return img
}

// run is a container that runs.
type run struct {
	cmd   *exec.Cmd
	ended chan struct{}
	log   string
}

// layOut makes a root file system with the image's directories and the files that are mounted into it.
func (e *engine) layOut(img image, c container) (root string) {
	root, err := os.MkdirTemp(e.dir, c.host)
	e.check(errors.Join(err, os.Chmod(root, 0o755)))
	for dir, owner := range img.dirs {
		e.check(errors.Join(os.MkdirAll(root+dir, 0o755), os.Chown(root+dir, owner, owner)))
	}
	write := func(name, text string) {
		e.check(errors.Join(os.MkdirAll(filepath.Dir(root+name), 0o755), os.WriteFile(root+name, []byte(text), 0o644)))
	}
	hosts := "127.0.0.1 localhost\n"
	for host, address := range e.addresses {
		hosts += address + " " + host + "\n"
	}
	write("/etc/hosts", hosts)
	for name, text := range c.files {
		write(name, text)
	}
	for name, from := range img.binds {
		if info, err := os.Stat(from); err == nil && info.IsDir() {
			e.check(os.MkdirAll(root+name, 0o755))
		} else {
			write(name, "")
		}
	}
	e.check(os.Mkdir(root+"/proc", 0o755))
	return root
}

// start runs a new container. Only its volume outlives it.
func (e *engine) start(img image, c container) *run {
	e.t.Helper()
	root := e.layOut(img, c)
	steps := []string{"hostname " + c.host, fmt.Sprintf("mount -t proc proc '%s/proc'", root)}
	for name, from := range img.binds {
		steps = append(steps, fmt.Sprintf("mount --rbind '%s' '%s'", from, root+name))
	}
	if c.volume != "" {
		volume := filepath.Join(e.dir, "volume-"+c.host)
		e.check(os.MkdirAll(root+c.volume, 0o755))
		// A new volume gets the content and the owner of the directory that it covers.
		steps = append(steps, fmt.Sprintf("test -e '%s' || cp -a '%s' '%[1]s'", volume, root+c.volume),
			fmt.Sprintf("mount --bind '%s' '%s'", volume, root+c.volume))
	}
	unshare, err := exec.LookPath("unshare")
	e.check(err)
	user, arguments := fmt.Sprint(img.user), img.arguments
	if c.command != "" {
		arguments = strings.Fields(c.command)
	}
	r := &run{ended: make(chan struct{}), log: root + ".log"}
	r.cmd = exec.Command("nsenter", slices.Concat(
		[]string{"--net=" + pathOf(e.hosts[c.host]), unshare, "--mount", "--uts"},
		[]string{"sh", "-ec", strings.Join(steps, "\n") + "\nexec \"$@\"", "sh", "env", "-i"}, img.env, lines(c.env),
		[]string{unshare, "--root", root, "--wd", img.workDir, "--setuid", user, "--setgid", user}, img.entry, arguments)...)
	log, err := os.Create(r.log)
	e.check(err)
	defer log.Close()
	r.cmd.Stdout, r.cmd.Stderr = log, log
	e.check(r.cmd.Start())
	go func() {
		defer close(r.ended)
		r.cmd.Wait()
	}()
	e.t.Cleanup(func() {
		r.cmd.Process.Kill()
		<-r.ended
		if e.t.Failed() {
			e.t.Logf("the log of %s:\n%s", c.host, readFile(e.t, r.log))
		}
	})
	return r
}

func (r *run) hasEnded() bool {
	select {
	case <-r.ended:
		return true
	default:
		return false
	}
}

func (r *run) stop(t *testing.T) {
	t.Helper()
	r.cmd.Process.Signal(syscall.SIGTERM)
	process.Eventually(t, "the container has stopped", func(context.Context) bool { return r.hasEnded() })
	if status := r.cmd.ProcessState.ExitCode(); status != 0 {
		t.Errorf("the container has ended with status %d", status)
	}
}

// lines are those of a text that are not empty, without their indentation.
func lines(text string) (all []string) {
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" {
			all = append(all, line)
		}
	}
	return all
}
