package upgrade

import (
	"fmt"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// obstacle returns why this node must not raise the level now, and what the operator can do. It returns "" if it may.
func obstacle(img *image.Image, nodes metastore.Releases, session time.Duration) string {
	var cause string
	switch leads := nodes.Term != 0; {
	case len(nodes.Older) > 0:
		who := fmt.Sprintf("node %d runs", nodes.Older[0])
		if len(nodes.Older) > 1 {
			who = "nodes " + strings.ReplaceAll(strings.Trim(fmt.Sprint(nodes.Older), "[]"), " ", ", ") + " run"
		}
		cause = who + " a release before 0.7: stop all nodes and start them with this release, or start this node with " +
			"its previous release again"
	case leads && (nodes.Single || nodes.LedFor >= session):
		return ""
	case leads:
		cause = fmt.Sprintf("this node raises it after %v without contact from a release before 0.7", session)
	case nodes.OlderLeader:
		cause = fmt.Sprintf("node %d leads the metadata quorum with release 0.7: %srun `%s`, or stop all nodes and start "+
			"them with this release", nodes.Leader, pausedAdvice(img), command.RaiseCommand(feature.Lowest))
	default:
		cause = "the leader of the metadata quorum raises it once no release before 0.7 runs; see the leader's log"
	}
	return fmt.Sprintf("the cluster is at feature level %d, and this release needs level %d: %s",
		img.FeatureLevel(feature.Name), feature.Lowest, cause)
}

// pausedAdvice returns the manual form of the migrations, which a leader of release 0.7 does not run.
func pausedAdvice(img *image.Image) string {
	var topics []string
	for _, cmd := range migrations(img) {
		topics = append(topics, cmd.Name)
	}
	if len(topics) == 0 {
		return ""
	}
	return "to keep the records of the topics whose uploads were always paused (" + strings.Join(topics, ", ") +
		"), set their retention.ms and retention.bytes to -1 and their local.retention.* to -2, then "
}
