//go:build integration

package importing

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/importer"
)

// folder is a directory that changes between the runs of one command.
type folder struct {
	*site
	random *rand.Rand
	dir    string
	files  map[string][]*folderRow
	serial int
	counts map[string]int // of what has happened
}

type folderRow struct {
	n        int
	bad      bool
	repaired bool // and it has not arrived yet
	refused  bool // a run has refused its file since the repair
}

func (f *folder) newRows() (rows []*folderRow) {
	for range 1 + f.random.IntN(30) {
		f.serial++
		rows = append(rows, &folderRow{n: f.serial, bad: f.random.IntN(8) == 0})
	}
	rows[f.random.IntN(min(len(rows), 3))].bad = false // a file without a good row is refused
	return rows
}

func (f *folder) newName() string {
	f.serial++
	return fmt.Sprint(f.random.IntN(100), "-", f.serial)
}

// change makes one random change to the files.
func (f *folder) change() {
	names := slices.Sorted(maps.Keys(f.files))
	name := names[f.random.IntN(len(names))]
	rows := f.files[name]
	switch f.random.IntN(7) {
	case 0:
		f.files[f.newName()] = f.newRows()
	case 1, 2:
		f.files[name] = append(rows, f.newRows()...)
	case 3:
		f.files[f.newName()] = rows
		delete(f.files, name)
	case 4: // a log is rotated
		f.files[f.newName()], f.files[name] = rows, f.newRows()
	case 5: // today.csv
		f.files[name] = f.newRows()
	case 6:
		if at := slices.IndexFunc(rows, func(r *folderRow) bool { return r.bad }); at >= 0 {
			rows[at].bad, rows[at].repaired, rows[at].refused = false, true, false
		}
	}
}

// write saves the files. Their rows are so long that a file can span transactions.
func (f *folder) write() {
	f.Must(os.RemoveAll(f.dir))
	f.Must(os.Mkdir(f.dir, 0o755))
	for name, rows := range f.files {
		var text []byte
		for _, r := range rows {
			text = fmt.Appendf(text, `{"n":%d,"text":"%03000d"`, r.n, 0)
			if !r.bad {
				text = append(text, '}')
			}
			text = append(text, '\n')
		}
		f.Must(os.WriteFile(filepath.Join(f.dir, name), text, 0o644))
	}
}

// mortalConn belongs to a command that dies after some requests of transactions, and then sends nothing more.
type mortalConn struct {
	net.Conn
	left *atomic.Int64
	die  func()
}

func (c mortalConn) Write(request []byte) (int, error) {
	if c.left.Load() <= 0 {
		return 0, net.ErrClosed
	}
	n, err := c.Conn.Write(request)
	counted := []kmsg.Key{kmsg.Produce, kmsg.AddOffsetsToTxn, kmsg.TxnOffsetCommit, kmsg.EndTxn}
	if slices.Contains(counted, kmsg.Key(binary.BigEndian.Uint16(request[4:]))) && c.left.Add(-1) == 0 {
		c.die()
	}
	return n, err
}

// run imports the directory, and kills the command after a number of requests.
func (f *folder) run(requests int64, flags ...string) (killed bool, err error) {
	ctx, die := context.WithCancel(f.T.Context())
	defer die()
	var left atomic.Int64
	left.Store(requests)
	command := importer.Command()
	command.SilenceUsage, command.SilenceErrors = true, true
	command.SetArgs(append([]string{"t", f.dir, "--brokers", f.Brokers[0], "--key", "n", "--input-format", "jsonl",
		"--compression", "none", "--transaction-size", "20k"}, flags...))
	command.SetOut(io.Discard)
	command.SetErr(io.Discard)
	err = command.ExecuteContext(cli.WithDial(ctx, func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := f.Dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return mortalConn{conn, &left, die}, nil
	}))
	f.Sleep(time.Second)
	return left.Load() <= 0, err
}

// finish runs the command to its end. A refusal must name a repaired file, and the user then accepts the change.
func (f *folder) finish() {
	const never = 1 << 30
	_, err := f.run(never)
	if err != nil && strings.Contains(err.Error(), "--accept-changes") {
		name, _, _ := strings.Cut(strings.TrimPrefix(err.Error(), f.dir+string(filepath.Separator)), ":")
		if !slices.ContainsFunc(f.files[name], func(r *folderRow) bool { return r.repaired }) {
			f.Fatalf("a file without a repair is refused: %v", err)
		}
		for _, rows := range f.files {
			for _, r := range rows {
				r.refused = true
			}
		}
		f.counts["refusals"]++
		_, err = f.run(never, "--accept-changes")
	}
	if err != nil && cli.ExitStatus(err) != cli.ExitPartial {
		f.Fatal(err)
	}
}

// check requires each good row once. Only a repair that was refused may be missing.
func (f *folder) check() {
	arrived := map[string]bool{}
	for _, record := range f.CommittedRecords("t") {
		if arrived[string(record.Key)] {
			f.Fatalf("row %s has arrived twice", record.Key)
		}
		arrived[string(record.Key)] = true
	}
	for name, rows := range f.files {
		for _, r := range rows {
			if has := arrived[strconv.Itoa(r.n)]; has {
				r.repaired = false
			} else if !r.bad && !(r.repaired && r.refused) {
				f.Fatalf("row %d of %s is missing", r.n, name)
			}
		}
	}
}

//suite:compat
func TestEachRowArrivesOnceWhileFilesChangeAndRunsAreKilled(t *testing.T) {
	counts := map[string]int{}
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			atSite(t, 1, nil, func(s *site) {
				f := &folder{site: s, random: rand.New(rand.NewPCG(seed, 0)), dir: filepath.Join(s.TempDir(), "in"), counts: counts}
				f.files = map[string][]*folderRow{"first": f.newRows()}
				for range 25 {
					for range f.random.IntN(4) {
						f.change()
					}
					f.write()
					if f.random.IntN(2) == 0 {
						f.finish()
						f.check()
					} else if killed, _ := f.run(1 + f.random.Int64N(25)); killed {
						counts["kills"]++
					}
				}
				f.finish()
				f.check()
			})
		})
	}
	t.Log(counts)
	if counts["kills"] == 0 || counts["refusals"] == 0 {
		t.Error("the runs were not both killed and refused")
	}
}
