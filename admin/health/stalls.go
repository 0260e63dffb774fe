package health

import "github.com/firnlog/firn/admin/view"

// stalls reports problems that block clients even though their partitions have leaders: leaders that reject writes,
// coordinators that have not loaded, and long-running transactions.
func (j *judge) stalls() {
	s := j.topicsWith(func(r *Report) []Trouble { return r.Unavailable })
	j.find("partitions_unavailable", view.Critical, s,
		s.of("partition")+" {has a leader that has|have leaders that have} rejected all writes for "+span(s.longest)+", on "+
			ids("broker", s.brokers)+because(s.example.Reason)+".",
		"Check the log and the disks of "+ids("broker", s.brokers)+", and the object store if the topic is tiered. "+
			"The broker retries automatically.")
	s = j.topicsWith(func(r *Report) []Trouble { return r.Coordinators })
	j.find("coordinators_unavailable", view.Critical, s,
		s.of("partition")+" {has|have} not loaded on "+ids("broker", s.brokers)+" for "+span(s.longest)+
			": the groups or transactional ids stored there cannot join or commit.",
		"Loading needs `min.insync.replicas` in-sync replicas: fix the findings about that topic first. Otherwise the "+
			"broker's log has the cause.")
	s = j.topicsWith(func(r *Report) []Trouble { return r.OpenTransactions })
	j.find("transactions_open", view.Notice, s,
		s.of("partition")+" {has|have} had a transaction open for "+span(s.longest)+
			": consumers with `isolation.level=read_committed` get no later records.",
		"`firn txn list` shows the transactions: check their producers. The coordinator aborts a transaction after its "+
			"`transaction.timeout.ms`.")
}
