//go:build integration

package simulation

import (
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// missedChanges cuts a broker off while an operator draws all settings of the shared topics anew. Its line to the
// controller comes back last, so it replicates and serves with outdated metadata for a while.
func missedChanges(e *episode) {
	isController := func(n *node) bool { return n.brokerID() == e.newestImage().Controller }
	n := oneOf(e.random, slices.DeleteFunc(e.brokers(), isController)...)
	heals := map[*node]func(){}
	peers := e.peersOf(n)
	for _, peer := range peers {
		heals[peer] = e.sever(n, peer)
	}
	time.Sleep(upTo(e.random, 2*e.session))
	others := slices.DeleteFunc(e.brokers(), func(other *node) bool { return other == n })
	for _, t := range e.sharedTopics() {
		e.redrawSettings(t.name, oneOf(e.random, others...))
	}
	time.Sleep(between(e.random, 3*e.session, 8*e.session)) // the new settings take effect
	var last []func()
	for _, peer := range peers {
		if isController(peer) {
			last = append(last, heals[peer])
		} else {
			heals[peer]()
		}
	}
	time.Sleep(2 * e.session)
	e.pause()
	e.healInTurn(last)
}

// redrawSettings sends new values for all drawn settings of a topic to one broker, without retries.
func (e *episode) redrawSettings(name string, to *node) {
	var settings []string
	for _, v := range e.model.variations {
		settings = append(settings, v.draw(e.random)...)
	}
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		resource.Configs = append(resource.Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value})
	}
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = append(request.Resources, resource)
	end := e.alterations.begin(name, settings)
	response, err := operateOn[*kmsg.IncrementalAlterConfigsResponse](e.actor, to, request)
	if err == nil {
		err = responseError(response.Resources[0].ErrorCode, response.Resources[0].ErrorMessage)
	}
	end(err)
	e.tracef("altered %s to %v: %v", name, settings, err)
}
