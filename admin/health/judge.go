package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
)

// judge collects the findings of one call of Judge.
type judge struct {
	*Facts
	sight    Sight
	survey   *survey
	risk     *view.Risk // nil if Facts.Risk is
	findings []view.HealthFinding
}

// Judge returns the cluster's problems. Within a severity, causes come before their effects.
func Judge(facts *Facts, sight Sight) view.Health {
	j := &judge{Facts: facts, sight: sight, findings: []view.HealthFinding{}}
	j.survey = j.surveyPartitions()
	if facts.Risk != nil {
		j.risk = facts.Risk.View(facts.Risk.Facts(facts.Reports), sight.Topic)
	}
	for _, check := range []func(){
		j.unhealthyNodes,
		j.quorum, j.brokers, j.metadata, j.disks, j.logs, j.partitions, j.bucket, j.occupants, j.uploads, j.hiddenOnDisk,
		j.backup, j.deletions,
		j.disabling, j.attachments, j.lastUploads, j.verification, j.certificates, j.cleaner, j.groups, j.delivery,
		j.links, j.moves, j.placement, j.load, j.releases,
		j.featureLevel, j.metadataDiffers, j.settingsDiffer, j.settingsKept, j.settingsIgnored, j.registry, j.tables,
		j.erasures, j.unexplainedRisk,
	} {
		check()
	}
	severities := []string{view.Critical, view.Warning, view.Notice}
	slices.SortStableFunc(j.findings, func(a, b view.HealthFinding) int {
		return cmp.Compare(slices.Index(severities, a.Severity), slices.Index(severities, b.Severity))
	})
	health := view.Health{
		Status: view.OK, Node: int32(j.Node), CheckedAt: j.Now.UnixMilli(), Brokers: len(j.Image.Brokers),
		BrokersAnswering: len(j.Image.AliveBrokers()) - len(j.Silent),
		Topics:           j.survey.topics, Partitions: j.survey.partitions, Findings: j.findings,
		Risk: j.risk,
	}
	if len(j.findings) > 0 && j.findings[0].Severity != view.Notice {
		health.Status = j.findings[0].Severity
	}
	health.Summary = j.summary(&health)
	return health
}

// summary returns one sentence about the cluster's health and size. Like the overview and the topic list, it does not
// count internal topics.
func (j *judge) summary(health *view.Health) string {
	topics, partitions := 0, 0
	for topic := range j.Image.Topics() {
		if !topic.Internal && j.survey.sees(topic.Name) {
			topics, partitions = topics+1, partitions+len(topic.Partitions)
		}
	}
	size := fmt.Sprintf("%d of %s, %s, %s", health.BrokersAnswering, human.Count(health.Brokers, "broker"),
		human.Count(topics, "topic"), human.Count(partitions, "partition"))
	worst := 0
	for _, finding := range health.Findings {
		if finding.Severity == health.Status {
			worst++
		}
	}
	switch health.Status {
	case view.Critical:
		return fmt.Sprintf("The cluster is unhealthy, with %s (%s).", human.Count(worst, "critical finding"), size)
	case view.Warning:
		return fmt.Sprintf("The cluster is available, with %s (%s).", human.Count(worst, "warning"), size)
	}
	return fmt.Sprintf("The cluster is healthy (%s).", size)
}

// maxListed limits the length of each list in a finding, and maxSpoken the number of names spelled out in a sentence.
const maxListed, maxSpoken = 10, 3

// subject collects the brokers, topics and groups that a finding is about.
type subject struct {
	count   int
	brokers []kafka.BrokerID
	topics  names
	groups  names
	// The total amount and longest duration of the troubles, and an example that the caller may see.
	amount  int64
	longest time.Duration
	example Trouble
}

// names is a set of topic or group names. shown lists the first maxListed names that the caller may see.
type names struct {
	shown []string
	all   map[string]struct{}
}

// add records a name. It reports whether the name is new and was added to shown.
func (n *names) add(name string, sees func(string) bool) bool {
	if _, known := n.all[name]; known {
		return false
	}
	if n.all == nil {
		n.all = map[string]struct{}{}
	}
	n.all[name] = struct{}{}
	if len(n.shown) == maxListed || !sees(name) {
		return false
	}
	n.shown = append(n.shown, name)
	return true
}

func (s *subject) addBroker(id kafka.BrokerID) {
	if !slices.Contains(s.brokers, id) {
		s.brokers = append(s.brokers, id)
	}
}

// about returns a subject for the given nodes.
func about(nodes []kafka.BrokerID) *subject { return &subject{count: len(nodes), brokers: nodes} }

// nodesWith returns the nodes whose reports satisfy has, and the first such report.
func (j *judge) nodesWith(has func(*Report) bool) (s *subject, first *Report) {
	s = &subject{}
	for i := range j.Reports {
		if report := &j.Reports[i]; has(report) {
			s.count++
			s.addBroker(report.Node)
			first = cmp.Or(first, report)
		}
	}
	return s, first
}

// topicsWith aggregates one kind of topic trouble over all nodes. groupsWith does the same for groups.
func (j *judge) topicsWith(of func(*Report) []Trouble) *subject {
	s := &subject{}
	j.sum(s, &s.topics, j.sight.Topic, of)
	return s
}

func (j *judge) groupsWith(of func(*Report) []Trouble) *subject {
	s := &subject{}
	j.sum(s, &s.groups, j.sight.Group, of)
	s.count = len(s.groups.all)
	return s
}

func (j *judge) sum(s *subject, into *names, sees func(string) bool, of func(*Report) []Trouble) {
	for i := range j.Reports {
		for _, trouble := range of(&j.Reports[i]) {
			s.addBroker(j.Reports[i].Node)
			s.count, s.amount, s.longest = s.count+trouble.Count, s.amount+trouble.Amount, max(s.longest, trouble.For)
			if into.add(trouble.Name, sees) && s.example.Name == "" {
				s.example = trouble
			}
		}
	}
}

// find adds a finding, unless s.count is 0. In what and advice, a pattern such as {it|they} expands to the singular or
// plural form according to s.count.
func (j *judge) find(check, severity string, s *subject, what, advice string) {
	if s.count == 0 {
		return
	}
	finding := view.HealthFinding{
		Check: check, Severity: severity, What: sentence(what, s.count), Advice: sentence(advice, s.count), Count: s.count,
		Brokers: []int32{}, Topics: append([]string{}, s.topics.shown...), Groups: append([]string{}, s.groups.shown...),
	}
	for _, id := range slices.Sorted(slices.Values(s.brokers))[:min(len(s.brokers), maxListed)] {
		finding.Brokers = append(finding.Brokers, int32(id))
	}
	j.findings = append(j.findings, finding)
}

// first returns the first visible name, for use in a suggested command. It returns placeholder if no name is visible or
// the name would need shell quoting.
func (n *names) first(placeholder string) string {
	if len(n.shown) == 0 || !isPlain(n.shown[0]) {
		return placeholder
	}
	return n.shown[0]
}
