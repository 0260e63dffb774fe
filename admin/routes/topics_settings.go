package routes

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/settings"
)

func (a *Topics) settings(r *http.Request, c *call.Caller) (shown view.TopicSettings, err error) {
	img := a.Cluster.Image()
	topic, err := c.Topic(img, r.PathValue("topic"), access.DescribeConfigs)
	if err != nil {
		return shown, err
	}
	layers, inherited := topic.Inherited(a.Layers(img)), map[string]string{}
	for _, entry := range settings.DescribeTopic(nil, layers) {
		inherited[entry.Name] = textOf(entry.Value)
	}
	var others []view.Setting
	for _, entry := range settings.DescribeTopic(topic.Configs, layers) {
		setting := view.Setting{
			Name: entry.Name, Value: textOf(entry.Value), Origin: originOf(entry.Source),
			Default: cmp.Or(inherited[entry.Name], entry.Default), Type: strings.ToLower(entry.Type.String()), Help: entry.Doc,
		}
		if entry.Source == settings.DynamicTopic {
			shown.Settings = append(shown.Settings, setting)
		} else {
			others = append(others, setting)
		}
	}
	shown.Settings, shown.Alter = append(shown.Settings, others...), c.Change(access.AlterConfigs, acl.Topic(topic.Name))
	return shown, nil
}

func textOf(value *string) string {
	if value == nil {
		return ""
	}
	return *value
}

func originOf(source settings.Source) string {
	switch source {
	case settings.DynamicTopic:
		return "topic"
	case settings.DynamicBroker:
		return "broker"
	case settings.DynamicDefaultBroker:
		return "cluster"
	case settings.StaticBroker:
		return "file"
	}
	return "default"
}

// alterSettings changes a topic's settings. The controller writes the audit log line.
func (a *Topics) alterSettings(r *http.Request, c *call.Caller) (shown view.TopicSettings, err error) {
	asked, err := readSettingsChange(r, c)
	if err == nil {
		err = settings.PlainNumbers(asked.Set)
	}
	if err == nil {
		err = sendChange(r, c, asked, false)
	}
	if err != nil {
		return shown, err
	}
	return a.settings(r, c)
}

func readSettingsChange(r *http.Request, c *call.Caller) (asked view.SettingsChange, err error) {
	if err := c.Need(access.AlterConfigs, acl.Topic(r.PathValue("topic"))); err != nil {
		return asked, err
	}
	err = call.Read(r, &asked)
	return asked, err
}

func sendChange(r *http.Request, c *call.Caller, asked view.SettingsChange, validateOnly bool) error {
	resource := kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: r.PathValue("topic"),
	}
	for _, name := range slices.Sorted(maps.Keys(asked.Set)) {
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{
			Name: name, Op: kmsg.IncrementalAlterConfigOpSet, Value: new(asked.Set[name]),
		})
	}
	for _, name := range asked.Reset {
		resource.Configs = append(resource.Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Op: kmsg.IncrementalAlterConfigOpDelete})
	}
	if len(resource.Configs) == 0 {
		return call.Reject(http.StatusBadRequest, `the request names no setting: send {"set":{"retention.ms":"…"}}`)
	}
	response, err := call.Ask[*kmsg.IncrementalAlterConfigsResponse](r.Context(), c, c.Here(), 1,
		&kmsg.IncrementalAlterConfigsRequest{
			Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}, ValidateOnly: validateOnly,
		})
	if err != nil {
		return err
	}
	answer, err := call.Only(response.Resources)
	return cmp.Or(err, call.KafkaError(answer.ErrorCode, answer.ErrorMessage))
}
