//go:build release && linux

package upgrade

import (
	"strings"
	"time"
)

// fillStoredTables stores the content of the archive called withTables.
func (s *site) fillStoredTables() {
	s.start(s.ids())
	for _, topic := range tableTopics() {
		s.create(topic)
	}
	s.sendPersons(tableTopics()...)
	s.nameTable(stayingTopic, stayingTopic, "")
	s.nameTable(relocatedTopic, relocatedTopic, "")
	s.nameTable(renamedTopic, "first", "")
	s.expectTablesAfter(1, []string{stayingTopic})
	for topic, dir := range formerTables() {
		s.expectRows(dir, rowsAfter(topic, 1))
	}

	s.stop(s.ids()...)
	s.extra = []string{warehouseSetting}
	s.start(s.ids())
	s.firn("", "topic alter "+relocatedTopic+" -c firn.export.relocate=true")
	for _, topic := range []string{excludingTopic, rememberingTopic, renamedTopic} {
		s.nameTable(topic, topic, "")
	}
	s.nameTable(upsertingTopic, upsertingTopic, "-c firn.export.mode=upsert -c firn.export.maintain=false")
	s.expectTablesAfter(1, tableTopics())
	s.firn("", "topic alter "+rememberingTopic+" --delete firn.export.exclude")
	s.sendPersons(tableTopics()...)
	s.expectTablesAfter(2, tableTopics())

	s.firn("", "topic alter "+strings.Join(tableTopics(), " ")+" -c firn.export.interval.ms=3600000")
	<-time.After(10 * time.Second) // for the exports that a change of settings starts
	s.sendPersons(tableTopics()...)
	s.expectFormerTables()
	s.awaitInBucket(s.user, 1)
	s.expectTablesAfter(storedRounds-1, tableTopics())
}

func (s *site) nameTable(topic, table, flags string) {
	s.t.Helper()
	s.firn("", "topic alter "+topic+" -c firn.export.table=old."+table+" -c firn.export.interval.ms=1000 "+
		"-c firn.export.schema=infer -c firn.export.exclude=email -c firn.export.compression=none "+flags)
}
