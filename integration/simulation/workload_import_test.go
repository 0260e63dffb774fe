//go:build integration

package simulation

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/importer"
)

const (
	importedTopic  = "imported"
	maxImportFiles = 12

	importContinued = "an import continued what an interrupted one had committed"
)

// importJob runs `firn import` on a growing set of files. The ledgers do not know its transactions, so the other parts
// do not get its topic.
type importJob struct {
	topic *topic
	files []*importFile
	// With the part replay, the rows come from these topics. They also have those of the unread files.
	sources []*topic
	unread  []*importFile

	mu     sync.Mutex // guards the fields below
	killed bool
	conns  []net.Conn
}

type importFile struct {
	name  string
	rows  int
	first time.Time // when a run first had it
	done  time.Time // when the last run began that has reported it as imported
	// The groups that have stored its position, and the transactional ids of the runs that had it.
	groups, transactions []string
}

func (f *importFile) key(row int) string { return fmt.Sprint(f.name, ":", row) }

// imports interrupts and kills the command, and repeats it. After it has reported success, the topic has each row.
func imports(a *actor) {
	j := &importJob{}
	net.DefaultResolver.Dial = func(ctx context.Context, _, address string) (net.Conn, error) { // see overlay.dialEdit
		return j.dial(ctx, a.simulation, address)
	}
	a.on(preparing, func(a *actor) {
		admin := a.admin(kgo.RequestTimeoutOverhead(10 * time.Second))
		defer admin.Close()
		create := func(name string) *topic {
			partitions, replicas := oneOf[int32](a.random, 1, 2), oneOf[int16](a.random, 2, 2, 3)
			created, err := a.tryCreateTopic(admin, name, partitions, replicas,
				append(a.drawSettings(name), "cleanup.policy=delete", "retention.ms=-1", "retention.bytes=-1"))
			a.must("create topic "+name, err)
			return created
		}
		if a.has("replay") {
			sources := []*topic{create("replayed")}
			if a.random.IntN(2) == 0 {
				sources = append(sources, create("replayed-too"))
			}
			j.fillSources(a, sources)
		}
		j.topic = create(importedTopic)
	})
	a.work(func(a *actor) {
		for ; !a.over(); time.Sleep(upTo(a.random, 4*a.session)) {
			j.step(a)
		}
	})
	a.on(settling, func(a *actor) {
		a.awaitWhole()
		j.check(a)
		j.finish(a)
		j.check(a)
	})
}

// step repeats the command for an unfinished file or starts a new one, and sometimes adds a file that is done, or all.
func (j *importJob) step(a *actor) {
	if last := len(j.files) - 1; last < 0 || !j.files[last].done.IsZero() && len(j.files) < maxImportFiles {
		j.addFile(a)
	}
	files := slices.Compact([]*importFile{j.files[len(j.files)-1], oneOf(a.random, j.files...)})
	if j.sources == nil && a.random.IntN(4) == 0 {
		if len(j.files) < maxImportFiles {
			j.addFile(a)
		}
		files = j.files
	}
	ctx, interrupt := context.WithCancel(context.Background())
	defer interrupt()
	kills := a.random.IntN(2) == 0
	defer time.AfterFunc(upTo(a.random, oneOf(a.random, 60*time.Millisecond, time.Second, 20*time.Second)), func() {
		if kills {
			j.setKilled(true)
		}
		interrupt()
	}).Stop()
	_ = j.run(ctx, a, files) // it is traced
}

// finish imports the files one by one. If the command says that a loss requires deleting a group, that is done.
func (j *importJob) finish(a *actor) {
	admin := a.admin()
	defer admin.Close()
	advice := regexp.MustCompile("`firn group delete ([^`]+)`")
	for _, f := range j.files {
		a.within(wholeTimeout, "the import of "+f.name+" succeeds", func() error {
			ctx, cancel := request()
			defer cancel()
			err := j.run(ctx, a, []*importFile{f})
			if named := advice.FindStringSubmatch(fmt.Sprint(err)); named != nil {
				f.groups = append(f.groups, named[1])
				a.suspectUnless("lost-import-position", func() bool { return j.mayStartAgain(f) },
					"%s must start again without a loss", f.name)
				_, _ = admin.DeleteGroup(ctx, named[1]) // the next run shows whether it has worked
			}
			return err
		})
	}
}

func (j *importJob) addFile(a *actor) {
	if j.sources != nil {
		j.files, j.unread = append(j.files, j.unread[0]), j.unread[1:]
		return
	}
	f := &importFile{name: fmt.Sprint("file-", len(j.files), ".jsonl"), rows: 1 + a.random.IntN(60), first: time.Now()}
	f.write(a, 0, 1)
	j.files = append(j.files, f)
}

// write stores the rows first, first+step and so on.
func (f *importFile) write(a *actor, first, step int) {
	var text []byte
	for row := first; row < f.rows; row += step {
		text = fmt.Appendf(text, "{\"id\":%q}\n", f.key(row))
	}
	a.must("write "+f.name, os.WriteFile(f.name, text, 0o644))
}

func (j *importJob) run(ctx context.Context, a *actor, files []*importFile) error {
	j.setKilled(false)
	if j.sources != nil {
		return j.replay(ctx, a, oneOf(a.random, files...))
	}
	arguments := []string{
		j.topic.name, "--brokers", oneOf(a.random, a.brokers()...).address(), "--key", "id", "--format", "json",
		"--no-progress", "--batch-size", "1000", "--transaction-size", oneOf(a.random, "1", "1000000"),
		"--allow-duplicates",
	}
	for _, f := range files {
		arguments = append(arguments, f.name)
	}
	var output bytes.Buffer
	command, begun := importer.Command(), time.Now()
	command.SilenceUsage, command.SilenceErrors = true, true
	command.SetArgs(arguments)
	command.SetOut(&output)
	command.SetErr(io.Discard)
	err := command.ExecuteContext(ctx)
	var result struct {
		Files []struct {
			Group   string
			Earlier int
		}
		TransactionalID string `json:"transactional_id"`
	}
	invalid := json.Unmarshal(output.Bytes(), &result)
	if err == nil && (invalid != nil || len(result.Files) != len(files)) {
		a.failf("the import of %d files has succeeded with the output %q", len(files), &output)
	}
	for _, f := range files {
		if invalid == nil {
			f.transactions = append(f.transactions, result.TransactionalID)
		}
	}
	for i, reported := range result.Files {
		if files[i].done.IsZero() && reported.Earlier > 0 {
			a.reach(importContinued, 1)
		}
		files[i].groups = append(files[i].groups, reported.Group)
		if err == nil {
			files[i].done = begun
		}
	}
	a.tracef("imported %s and %d more files: %+v, %v", files[0].name, len(files)-1, result.Files, err)
	return err
}

func (j *importJob) dial(ctx context.Context, s *simulation, address string) (net.Conn, error) {
	conn, err := s.dial(ctx, "", address)
	if err != nil {
		return nil, err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.conns = append(j.conns, conn)
	if j.killed {
		conn.Close()
	}
	return conn, nil
}

// setKilled closes the connections of the command. A killed one sends nothing on new ones either.
func (j *importJob) setKilled(killed bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, conn := range j.conns {
		conn.Close()
	}
	j.killed, j.conns = killed, nil
}

// lostRows needs the model's mutex, as do the next two methods.
func (j *importJob) lostRows(since time.Time) bool {
	return slices.ContainsFunc(j.topic.partitions, func(p *partition) bool { return p.lost(anyOffset, since) })
}

// mayBeTorn reports whether a coordinator that has lost its state may have committed the position without the rows.
func (f *importFile) mayBeTorn(m *model) bool {
	return slices.ContainsFunc(f.transactions, func(id string) bool {
		return m.coordinatorLost(transactionsTopic, id, func(l *loss) bool { return !l.fromBucket && l.follows(f.first) })
	})
}

// mayStartAgain reports whether a loss may have separated the position of a file from its rows.
func (j *importJob) mayStartAgain(f *importFile) bool {
	m := j.topic.partitions[0].model
	return j.lostRows(f.first) || f.mayBeTorn(m) ||
		slices.ContainsFunc(f.groups, func(group string) bool { return m.lostState(offsetsTopic, group, f.first) })
}

// check requires each row of the files that were reported as imported, once, unless the topic has lost records since.
func (j *importJob) check(a *actor) {
	counts := map[string]int{}
	for _, p := range j.topic.partitions {
		for _, r := range a.readCommitted(p).records {
			counts[string(r.Key)]++
		}
	}
	for _, f := range j.files {
		if f.done.IsZero() {
			continue
		}
		for row := range f.rows {
			switch count := counts[f.key(row)]; {
			case count == 0:
				done := f.done
				a.suspectUnless("lost-import-rows",
					func() bool { return j.lostRows(done) || j.lostSource(f) || f.mayBeTorn(&a.model) },
					"%s was reported as imported, and the topic lacks its row %d", f.name, row)
			case count > 1:
				a.suspectUnless("lost-import-position", func() bool { return j.mayStartAgain(f) },
					"the topic has row %d of %s %d times", row, f.name, count)
			}
		}
	}
}
