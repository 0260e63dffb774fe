package health

import (
	"fmt"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// featureLevel reports a cluster whose brokers support a higher feature level than it uses, and says what that level
// protects. A single-node cluster does not register its supported levels, so OwnLevel is used instead.
func (j *judge) featureLevel() {
	level, highest := j.Image.FeatureLevel(command.Feature), int16(0)
	for _, broker := range j.Image.Brokers {
		highest = max(highest, knownLevel(broker))
	}
	alone := j.Image.Alone()
	if alone {
		highest = j.OwnLevel
	}
	if highest <= level {
		return
	}
	var older []kafka.BrokerID
	for _, broker := range j.Image.Brokers {
		if !alone && knownLevel(broker) < highest {
			older = append(older, broker.ID)
		}
	}
	what := fmt.Sprintf("The cluster is at feature level %d, and all its brokers support level %d.", level, highest)
	advice := "When you no longer need to downgrade to the older release, raise it: "
	if len(older) > 0 {
		what = fmt.Sprintf("The cluster is at feature level %d, and only some of its brokers support level %d.",
			level, highest)
		advice = "Upgrade " + ids("broker", older) + ". " + advice
	}
	j.find("feature_level", view.Notice, &subject{count: 1, brokers: older}, what,
		advice+"`"+command.RaiseCommand(highest)+"`.")
}

func knownLevel(broker *image.Broker) int16 {
	for _, f := range broker.Features {
		if f.Name == command.Feature {
			return f.Max
		}
	}
	return 0
}
