package registration

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
)

type failOverMetrics struct {
	failOvers   *prometheus.CounterVec
	falseAlarms prometheus.Counter
}

func newFailOverMetrics(registry prometheus.Registerer) failOverMetrics {
	factory := promauto.With(registry)
	m := failOverMetrics{
		failOvers: factory.NewCounterVec(prometheus.CounterOpts{
			Name: "firn_controller_early_failovers_total",
			Help: "Brokers that this node, as the controller, found dead or silent before their sessions expired.",
		}, []string{"cause"}),
		falseAlarms: factory.NewCounter(prometheus.CounterOpts{
			Name: "firn_controller_false_alarms_total",
			Help: "Early failovers after which the same broker process returned within its session.",
		}),
	}
	m.failOvers.WithLabelValues(string(controller.Dead))
	m.failOvers.WithLabelValues(string(controller.Silent))
	return m
}

// failOver returns the next command that moves leadership away from, or fences, a broker that is detected as lost
// before its session expires. It returns nil if there is nothing to do.
func (r *Registrar) failOver(img *image.Image) command.Command {
	r.mu.Lock()
	evidence := &controller.Evidence{Image: img, Sessions: r.sessions, Statuses: r.statuses, Contacts: r.contacts}
	r.mu.Unlock()
	var found []controller.Loss
	r.lost, found = r.detector.Detect(evidence)
	for _, loss := range found {
		r.metrics.failOvers.WithLabelValues(string(loss.Cause)).Inc()
		r.options.Logger.Warn("lost a broker; moving its leaderships to healthy in-sync replicas before its session expires",
			"broker", loss.ID, "cause", string(loss.Cause))
	}
	cmd := controller.FailOver(evidence, r.lost)
	if fenced, fences := cmd.(command.ChangeBroker); fences {
		r.options.Logger.Warn("fenced broker that is lost; it leads no partitions until it returns", "broker", fenced.ID)
	}
	return cmd
}

// noteReturn passes a heartbeat to the failure detector. It counts and logs a false alarm if a broker that was
// considered lost has returned within its session, in the same broker epoch.
func (r *Registrar) noteReturn(heartbeat controller.Heartbeat) {
	if !r.detector.Beat(r.sessions, heartbeat) {
		return
	}
	r.metrics.falseAlarms.Inc()
	r.options.Logger.Warn("lost broker returned within its session; repeated false alarms delay early failover",
		"broker", heartbeat.ID, "factor", r.detector.Backoff.Factor(r.now()))
}
