package upgrade

import (
	"fmt"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// obstacle returns why this node must not raise the level now, and what the operator can do. It returns "" if it may.
func obstacle(img *image.Image, nodes metastore.Releases, session time.Duration) string {
	var cause string
	switch leads := nodes.Term != 0; {
	case len(nodes.Older) > 0:
		cause = subject(nodes.Older, "runs", "run") + " a release before 0.8: stop all nodes and start them with this " +
			"release, or start this node with its previous release again"
	case leads && (nodes.Single || nodes.LedFor >= session):
		return ""
	case leads:
		cause = fmt.Sprintf("this node raises it after %v without contact from a release before 0.8", session)
	case len(nodes.Stale) > 0:
		cause = fmt.Sprintf("node %d leads the metadata quorum with release 0.8, and %s registered with a release before "+
			"0.8: stop all nodes and start them with this release, or first run 0.8 on all nodes, including this one",
			nodes.Leader, subject(nodes.Stale, "is", "are"))
	case nodes.OlderLeader:
		cause = fmt.Sprintf("node %d leads the metadata quorum with release 0.8: run `%s`, or stop all nodes and start "+
			"them with this release", nodes.Leader, command.RaiseCommand(feature.Lowest))
	default:
		cause = "the leader of the metadata quorum raises it once no release before 0.8 runs; see the leader's log"
	}
	return fmt.Sprintf("the cluster is at feature level %d, and this release needs level %d: %s",
		img.FeatureLevel(feature.Name), feature.Lowest, cause)
}

// subject returns the start of a sentence about nodes, with the singular or plural form of its verb.
func subject(nodes []kafka.BrokerID, singular, plural string) string {
	if len(nodes) == 1 {
		return fmt.Sprintf("node %d %s", nodes[0], singular)
	}
	return "nodes " + strings.ReplaceAll(strings.Trim(fmt.Sprint(nodes), "[]"), " ", ", ") + " " + plural
}
