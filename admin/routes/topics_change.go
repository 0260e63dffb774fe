package routes

import (
	"cmp"
	"net/http"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/settings"
)

func create(r *http.Request, c *call.Caller) (done view.Done, err error) {
	if err := c.NeedSome(r, access.Create, access.Topic); err != nil {
		return done, err
	}
	var asked view.NewTopic
	if err := call.Read(r, &asked); err != nil {
		return done, err
	}
	if err := settings.PlainNumbers(asked.Settings); err != nil {
		return done, err
	}
	if err := c.CreateTopic(r.Context(), asked, false); err != nil {
		return done, err
	}
	return call.Done("Created topic %s.", asked.Name)
}

// notInternal rejects internal topics, to protect them from accidental changes.
func notInternal(name string) error {
	if kafka.IsInternalTopic(name) {
		return call.Reject(http.StatusConflict, "%s: "+internalTopic, name)
	}
	return nil
}

func remove(r *http.Request, c *call.Caller) (done view.Done, err error) {
	name := r.PathValue("topic")
	if err := call.Confirmed(r, name); err != nil {
		return done, err
	}
	if err := notInternal(name); err != nil {
		return done, err
	}
	response, err := call.Ask[*kmsg.DeleteTopicsResponse](r.Context(), c, c.Here(), 5,
		&kmsg.DeleteTopicsRequest{TopicNames: []string{name}, TimeoutMillis: call.ChangeTimeoutMs})
	if err != nil {
		return done, err
	}
	answer, err := call.Only(response.Topics)
	if err = cmp.Or(err, call.KafkaError(answer.ErrorCode, answer.ErrorMessage)); err != nil {
		return done, err
	}
	return call.Done("Deleted topic %s.", name)
}

func addPartitions(r *http.Request, c *call.Caller) (done view.Done, err error) {
	name := r.PathValue("topic")
	if err := c.Need(access.Alter, acl.Topic(name)); err != nil {
		return done, err
	}
	var asked view.MorePartitions
	if err := call.Read(r, &asked); err != nil {
		return done, err
	}
	if err := notInternal(name); err != nil {
		return done, err
	}
	response, err := call.Ask[*kmsg.CreatePartitionsResponse](r.Context(), c, c.Here(), 3, &kmsg.CreatePartitionsRequest{
		Topics:        []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: asked.Total}},
		TimeoutMillis: call.ChangeTimeoutMs,
	})
	if err != nil {
		return done, err
	}
	answer, err := call.Only(response.Topics)
	if err = cmp.Or(err, call.KafkaError(answer.ErrorCode, answer.ErrorMessage)); err != nil {
		return done, err
	}
	return call.Done("Topic %s now has %d partitions.", name, asked.Total)
}
