package view

import "fmt"

// PathLinks is the path of the routes about cluster links.
const PathLinks = "/api/v1/links"

// The states of a linked topic, and of a link.
const (
	LinkCopying   = "copying"
	LinkFollowing = "following"
	LinkPromoting = "promoting"
	LinkOpen      = "open"
	LinkPaused    = "paused"
	LinkWaiting   = "waiting"
	LinkStopped   = "stopped"
	LinkUnknown   = "unknown"
)

// The values of LinkGroup.Active: the cluster in which a consumer group is active.
const (
	LinkGroupAtSource = "source"
	LinkGroupHere     = "here"
	LinkGroupOnBoth   = "both"
)

// The kinds of a LinkEvent.
const (
	LinkGap         = "gap"
	LinkTruncated   = "truncated"
	LinkCompacted   = "compacted"
	LinkCopiedAgain = "copied_again"
)

// The severities of a LinkFinding.
const (
	LinkError   = "error"
	LinkWarning = "warning"
	LinkInfo    = "info"
)

// The values of LinkUserResult.Result.
const (
	LinkUserAdded     = "added"
	LinkUserReplaced  = "replaced"
	LinkUserDeleted   = "deleted"
	LinkUserUnchanged = "unchanged"
	LinkUserSkipped   = "skipped"
)

// LinkOptions selects what a link copies. Patterns are RE2 expressions for the whole name.
type LinkOptions struct {
	From    []string `json:"from"`              // the source's bootstrap servers, as HOST:PORT
	Topics  string   `json:"topics,omitempty"`  // pattern of the topics to copy; by default all
	Exclude string   `json:"exclude,omitempty"` // pattern of the topics to leave out
	Groups  string   `json:"groups,omitempty"`  // pattern of the groups whose offsets are copied; by default all
	ACLs    bool     `json:"acls,omitempty"`
	Quotas  bool     `json:"quotas,omitempty"`
	Keep    bool     `json:"keep,omitempty"`  // keep records that the source deletes
	Chain   bool     `json:"chain,omitempty"` // also copy topics that the source copies from another cluster
	Rate    int64    `json:"rate,omitempty"`  // limit in bytes per second
}

// Links lists the links.
type Links struct {
	Links  []Link `json:"links"`
	Change Action `json:"change"` // whether the caller may change links
}

// Link is the status of a link. It lists only the topics and groups that the caller may describe.
type Link struct {
	Name    string      `json:"name"`
	Source  string      `json:"source"` // the source's cluster id
	Options LinkOptions `json:"options"`
	// True if the link was deleted. It stays listed, without its options, while it has topics that were not promoted.
	Deleted bool `json:"deleted,omitempty"`
	// The state of the topic that most needs attention, or `unknown` if the controller does not respond.
	State       string       `json:"state"`
	Summary     string       `json:"summary"`          // the state in words, such as `1 of 7 topics paused`
	Reason      string       `json:"reason,omitempty"` // an error that affects the whole link
	Progress    LinkProgress `json:"progress"`
	ContactAt   int64        `json:"contact_at"`   // time of the source's last response, or 0
	ThrottledMs int64        `json:"throttled_ms"` // the delay that a quota at the source currently imposes

	Topics       []LinkTopic       `json:"topics"`
	Skipped      []LinkSkipped     `json:"skipped"`
	Groups       []LinkGroup       `json:"groups"`
	Transactions []LinkTransaction `json:"transactions"` // transactions still open in the copied records
	Events       []LinkEvent       `json:"events"`
	Warnings     []string          `json:"warnings"` // failures to copy settings, groups, ACLs or quotas
}

// LinkProgress describes how far a copy is behind its source.
type LinkProgress struct {
	RecordsBehind  int64 `json:"records_behind"`
	SecondsBehind  int64 `json:"seconds_behind"` // time since the copy last had all records
	BytesPerSecond int64 `json:"bytes_per_second"`
	// Estimated time to catch up; -1 if it is unknown, for example because the lag is not shrinking.
	SecondsLeft int64 `json:"seconds_left"`
}

// LinkTopic is the status of a linked topic.
type LinkTopic struct {
	Topic string `json:"topic"`
	// `copying`, `following`, `promoting`, `open`, `paused`, `waiting`, `stopped` or `unknown`.
	State      string       `json:"state"`
	Reason     string       `json:"reason,omitempty"` // why the topic is waiting, stopped or delayed
	Advice     string       `json:"advice,omitempty"` // what to do about a stopped topic
	Partitions int          `json:"partitions"`
	Progress   LinkProgress `json:"progress"`
	// `retention.ms` at the source; -1 if it is unlimited or unknown.
	SourceRetentionMs int64 `json:"source_retention_ms"`
	// Records written at the source after the promotion, which this cluster does not have.
	WrittenAtSource int64 `json:"written_at_source"`
}

// LinkSkipped is a topic of the source that matches the link's patterns but is not copied.
type LinkSkipped struct {
	Topic  string `json:"topic"`
	Reason string `json:"reason"`
	// True if it is skipped on purpose: it was deleted in this cluster, or is itself a copy.
	Deliberate bool `json:"deliberate"`
}

// LinkGroup is a group whose offsets a link copies.
type LinkGroup struct {
	Group string `json:"group"`
	// Where the group is active: `source` until it is used in this cluster, then `here`, or `both` if it is also still
	// active at the source.
	Active string `json:"active"`
	// The topics that must be copied further before consumers in this cluster can fetch the group's offsets.
	WaitsFor []string `json:"waits_for,omitempty"`
	// How long the group's latest commits at the source have waited for the corresponding records to be copied. After a
	// forced promotion, the group reprocesses about that much input.
	SecondsBehind int64 `json:"seconds_behind,omitempty"`
	// Up to ten topics whose lag keeps the group's latest commits from being copied.
	HeldBy []string `json:"held_by,omitempty"`
}

// LinkTransaction is a transaction of the source in one partition.
type LinkTransaction struct {
	Topic      string `json:"topic"`
	Partition  int32  `json:"partition"`
	ProducerID int64  `json:"producer_id"`
	Offset     int64  `json:"offset"`            // offset of its first record
	WrittenAt  int64  `json:"written_at"`        // timestamp of its last record
	Outcome    string `json:"outcome,omitempty"` // `committed` or `aborted`, if a promotion ended it
}

// LinkEvent is a range of offsets in which a copy could not follow its source.
type LinkEvent struct {
	// `gap`: the source deleted the records before they were copied. `truncated`: the source lost them, so the copy
	// dropped them too. `compacted`: the source may have removed tombstones before they were copied. `copied_again`: the
	// whole topic was copied again, and the partition is -1.
	Kind        string `json:"kind"`
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	StartOffset int64  `json:"start_offset"`
	EndOffset   int64  `json:"end_offset"`
	At          int64  `json:"at"`
}

// LinkChange is a request to promote, pause or resume topics of a link.
type LinkChange struct {
	Topics []string `json:"topics,omitempty"` // the topics to change; by default all topics of the link
	// For a promotion: how long to wait; by default 1 minute, at most 30 minutes.
	TimeoutMs int64 `json:"timeout_ms,omitempty"`
	Now       bool  `json:"now,omitempty"`       // for a promotion: do not wait for the source
	CopyAnew  bool  `json:"copy_anew,omitempty"` // for resuming: delete the copies of stopped topics and start over
	// For resuming: delete the records written to this cluster after the promotion.
	Discard bool `json:"discard,omitempty"`
}

// LinkPromotion is the result of a promotion. Only a promotion forced with `now` can lose records or end transactions.
type LinkPromotion struct {
	Topics       []string          `json:"topics"`       // the topics that now accept writes
	Missing      []LinkRange       `json:"missing"`      // known records of the source that were not copied
	Transactions []LinkTransaction `json:"transactions"` // the transactions that the promotion ended
	Warnings     []string          `json:"warnings"`
}

// LinkRange is a range of offsets in a partition.
type LinkRange struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	StartOffset int64  `json:"start_offset"`
	EndOffset   int64  `json:"end_offset"`
}

// LinkCheck describes what a link would copy, and what would go wrong.
type LinkCheck struct {
	Source     string        `json:"source"`  // the source's cluster id; empty if it cannot be reached
	Version    string        `json:"version"` // the Kafka version that the source's APIs correspond to
	Brokers    int           `json:"brokers"`
	Topics     int           `json:"topics"` // number of matching topics that the link's user may describe
	Partitions int           `json:"partitions"`
	Groups     int           `json:"groups"`
	Records    int64         `json:"records"`
	Bytes      int64         `json:"bytes"` // estimated size of the records to copy
	Findings   []LinkFinding `json:"findings"`
}

// LinkFinding is one result of checking a link.
type LinkFinding struct {
	Severity string   `json:"severity"` // `error`, `warning` or `info`
	Code     string   `json:"code"`     // a stable identifier for the kind of finding
	Message  string   `json:"message"`
	Advice   string   `json:"advice,omitempty"`
	Names    []string `json:"names"` // the first 100 affected topics, groups or users
	Count    int      `json:"count"` // total number of affected topics, groups or users, including those not in `names`
}

// LinkUsers is a request to add the SCRAM credentials of a link's source.
type LinkUsers struct {
	Credentials []LinkCredential `json:"credentials"`
	// Also overwrite users that have different credentials in this cluster.
	Replace bool `json:"replace,omitempty"`
}

// LinkCredential is a SCRAM credential as Kafka stores it. The salt and the keys are in base64.
type LinkCredential struct {
	User       string `json:"user"`
	Mechanism  string `json:"mechanism"`
	Iterations int32  `json:"iterations"`
	Salt       string `json:"salt"`
	StoredKey  string `json:"stored_key"`
	ServerKey  string `json:"server_key"`
}

// LinkUserResults lists the outcome for each imported credential.
type LinkUserResults struct {
	Users []LinkUserResult `json:"users"`
}

// LinkUserResult is the result for one credential.
type LinkUserResult struct {
	User      string `json:"user"`
	Mechanism string `json:"mechanism"`
	// `added`, `replaced`, `unchanged`, `skipped` if the user already has other credentials here, or `deleted` if a
	// replaced user lacks the mechanism at the source.
	Result string `json:"result"`
}

// Summarize returns the text of Summary. Commands call it too, because a node of the previous release omits the field.
func (l *Link) Summarize() string {
	inState := 0
	for i := range l.Topics {
		if l.Topics[i].State == l.State {
			inState++
		}
	}
	if inState > 0 && inState < len(l.Topics) {
		return fmt.Sprintf("%d of %d topics %s", inState, len(l.Topics), l.State)
	}
	return l.State
}
