//go:build (integration || release) && linux

package upgrade

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/lake"
	"github.com/firnlog/firn/internal/feature"
)

// withTables names the archive of a killed node with managed tables, whose warehouse was changed. Every table has
// inferred columns, excludes the field email, and lacks the last round of its topic's records.
const withTables = "tables"

// The directories of the warehouses, and the setting that has replaced the default one.
const (
	formerWarehouse  = "bucket/lake"
	currentWarehouse = "warehouse"
	warehouseSetting = "firn.export.warehouse=file://" + siteDir + "/" + currentWarehouse
)

// The topics of that archive. Each has the table old.TOPIC.
const (
	excludingTopic   = "excluding"   // has firn.export.exclude
	rememberingTopic = "remembering" // has lost firn.export.exclude, which its table remembers
	upsertingTopic   = "upserting"   // its table has upserts, and position delete files
	stayingTopic     = "staying"     // its table stays in the former warehouse
	relocatedTopic   = "relocated"   // its table has started again in the current warehouse
	renamedTopic     = "renamed"     // had the table old.first

	storedRounds = 3
	emailDomain  = "@example.com"
)

func tableTopics() []string {
	return []string{excludingTopic, rememberingTopic, upsertingTopic, stayingTopic, relocatedTopic, renamedTopic}
}

// formerTables are the directories of the tables that two topics have left after the first round.
func formerTables() map[string]string {
	return map[string]string{
		relocatedTopic: formerWarehouse + "/old/" + relocatedTopic, renamedTopic: formerWarehouse + "/old/first",
	}
}

func tableDir(topic string) string {
	if topic == stayingTopic {
		return formerWarehouse + "/old/" + topic
	}
	return currentWarehouse + "/old/" + topic
}

// person is a record, and its row in a table.
type person struct {
	Key    string `parquet:"kafka_key,optional"`
	Number int64  `parquet:"number,optional"`
	Email  string `parquet:"email,optional"`
}

// personsOf returns the rows of a round. One has a new key, and from the second round on, the other an earlier one.
func personsOf(round int) []person {
	return []person{
		{Key: oldKey(round + 1), Number: int64(2 * round)}, {Key: oldKey(round / 2), Number: int64(2*round + 1)},
	}
}

// rowsAfter returns the rows that a topic's table has after some rounds, ordered by number.
func rowsAfter(topic string, rounds int) (rows []person) {
	for round := range rounds {
		for _, next := range personsOf(round) {
			if topic == upsertingTopic {
				rows = slices.DeleteFunc(rows, func(row person) bool { return row.Key == next.Key })
			}
			rows = append(rows, next)
		}
	}
	return rows
}

// Data of 0.8 and managed tables, exclusions, upserts, relocation: each table continues exactly once and without the
// excluded field, and the former tables stay known.
func TestTheManagedTablesOfAReleaseContinue(t *testing.T) {
	for _, commit := range releasesSince(release08) {
		t.Run(commit+"-opened", func(t *testing.T) {
			s := unpackTables(t, commit)
			s.start(s.ids())
			s.continueTables(tableTopics())
			s.expectStayingTable()
		})
		t.Run(commit+"-restored", func(t *testing.T) {
			s := unpackTables(t, commit)
			s.restore(0)
			s.continueTables(slices.DeleteFunc(tableTopics(), func(topic string) bool { return topic == stayingTopic }))
			// Only the cluster that has written a table follows it to a former warehouse.
			awaitShown(s, 1, tablePath(stayingTopic), "the error names the table", func(table view.TopicTable) bool {
				return table.State == "failing" && strings.Contains(table.Reason, tableDir(stayingTopic))
			})
			s.expectRows(tableDir(stayingTopic), rowsAfter(stayingTopic, storedRounds-1))
		})
	}
}

func unpackTables(t *testing.T, commit string) *site {
	s := unpackSite(t, commit, withTables)
	s.extra, s.round = []string{warehouseSetting}, storedRounds
	s.expectTablesAfter(storedRounds-1, tableTopics())
	return s
}

func tablePath(topic string) string { return view.PathTopics + "/" + topic + "/table" }

// continueTables checks the tables before any command, after a change of settings, and at the newest level.
func (s *site) continueTables(topics []string) {
	s.t.Helper()
	s.expectLevel(feature.Lowest)
	s.expectTablesAfter(s.round, topics)
	s.expectFormerTables()

	s.firn("", "topic alter "+strings.Join(topics, " ")+" -c firn.export.interval.ms=1000")
	s.sendPersons(topics...)
	s.expectTablesAfter(s.round, topics)

	s.raise()
	s.stop(s.ids()...)
	s.start(s.ids())
	s.sendPersons(topics...)
	s.expectTablesAfter(s.round, topics)
	s.expectFormerTables()
	for _, topic := range topics {
		awaitShown(s, 1, tablePath(topic), "the table of "+topic+" is current", func(table view.TopicTable) bool {
			return table.State == "current" && strings.HasSuffix(table.Location, tableDir(topic))
		})
	}
}

// sendPersons writes the next round to some topics.
func (s *site) sendPersons(topics ...string) {
	s.t.Helper()
	var records []*kgo.Record
	for _, topic := range topics {
		for _, p := range personsOf(s.round) {
			value := fmt.Appendf(nil, `{"number":%d,"email":%q}`, p.Number, p.Key+emailDomain)
			records = append(records, &kgo.Record{Topic: topic, Key: []byte(p.Key), Value: value})
		}
	}
	must(s.t, s.client.ProduceSync(s.t.Context(), records...).FirstErr())
	s.round++
}

func (s *site) expectTablesAfter(rounds int, topics []string) {
	s.t.Helper()
	for _, topic := range topics {
		s.expectRows(tableDir(topic), rowsAfter(topic, rounds))
	}
}

// expectRows waits for the rows of a table. Its files are not compressed, so a search finds an email in any column.
func (s *site) expectRows(dir string, want []person) {
	s.t.Helper()
	s.await(fmt.Sprint(dir, " has the rows ", want), func(ctx context.Context) bool {
		rows, err := lake.Read[person](ctx, "file://"+siteDir+"/"+dir)
		slices.SortFunc(rows, func(a, b person) int { return cmp.Compare(a.Number, b.Number) })
		return err == nil && slices.Equal(rows, want)
	})
	must(s.t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		var content []byte
		if err == nil && !entry.IsDir() {
			content, err = os.ReadFile(path)
		}
		if bytes.Contains(content, []byte(emailDomain)) {
			s.t.Errorf("%s has an excluded value", path)
		}
		if errors.Is(err, fs.ErrNotExist) { // the export is running
			return nil
		}
		return err
	}))
}

// expectFormerTables checks that an erasure would name them, and that nothing has written to them.
func (s *site) expectFormerTables() {
	s.t.Helper()
	for topic, dir := range formerTables() {
		said := s.firn(oldKey(0)+"\n", "erase "+topic+" --keys - --dry-run -f json")
		if !strings.Contains(said, siteDir+"/"+dir) {
			s.t.Errorf("a dry run of an erasure does not name %s: %s", dir, said)
		}
		s.expectRows(dir, rowsAfter(topic, 1))
	}
}

// expectStayingTable checks that health reports the table in the former warehouse, and that an erasure reaches it.
func (s *site) expectStayingTable() {
	s.t.Helper()
	awaitShown(s, 1, view.PathHealth, "health reports the former warehouse", func(health view.Health) bool {
		return slices.ContainsFunc(health.Findings, func(f view.HealthFinding) bool {
			return f.Check == "tables_former_warehouse"
		})
	})
	s.firn(oldKey(0)+"\n", "erase "+stayingTopic+" --keys - --wait")
	s.expectRows(tableDir(stayingTopic), slices.DeleteFunc(rowsAfter(stayingTopic, s.round), func(row person) bool {
		return row.Key == oldKey(0)
	}))
	if _, err := os.Stat(currentWarehouse + "/old/" + stayingTopic); !errors.Is(err, fs.ErrNotExist) {
		s.t.Errorf("the table has started again in the current warehouse: %v", err)
	}
}
