package api

import (
	"maps"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
)

// rejected fails a whole request. If the API's response cannot express that, it closes the connection.
func rejected(req *wire.Request, request kmsg.Request, err error) wire.Reply {
	body := rejection(request, err)
	if body == nil {
		return wire.Reply{Close: err}
	}
	return now(req, body)
}

// rejection builds the error response for a whole request, as Kafka does, or returns nil if the API has none.
func rejection(request kmsg.Request, err error) kmsg.Response {
	if response := entryRejections(request, err); response != nil {
		return response
	}
	return wholeRejection(request, err)
}

// entryRejections builds a response that fails each entry of the request with err. It returns nil for APIs that it does
// not cover.
func entryRejections(request kmsg.Request, err error) kmsg.Response {
	for _, reject := range [...]func(kmsg.Request, error) kmsg.Response{
		rejectResources, rejectPartitions, rejectAccess, rejectShareGroups,
	} {
		if response := reject(request, err); response != nil {
			return response
		}
	}
	return nil
}

// wholeRejection builds a response with err as its top-level error. It returns nil if the response has no such field.
func wholeRejection(request kmsg.Request, err error) kmsg.Response {
	code, message := fail(err)
	response := request.ResponseKind()
	// Use reflection: kmsg has no interface for the error fields, but names them consistently.
	fields := reflect.ValueOf(response).Elem()
	field := fields.FieldByName("ErrorCode")
	if !field.IsValid() {
		return nil
	}
	field.SetInt(int64(code))
	if field := fields.FieldByName("ErrorMessage"); field.IsValid() {
		field.Set(reflect.ValueOf(message))
	}
	return response
}

// rejectResources builds a response that fails each requested topic, config resource or streams group with err. It
// returns nil for APIs that it does not cover.
func rejectResources(request kmsg.Request, err error) kmsg.Response {
	code, message := fail(err)
	switch request := request.(type) {
	case *kmsg.CreateTopicsRequest:
		response := kmsg.NewPtrCreateTopicsResponse()
		for i := range request.Topics {
			response.Topics = append(response.Topics, createFailed(request.Topics[i].Topic, err))
		}
		return response
	case *kmsg.DeleteTopicsRequest:
		response := kmsg.NewPtrDeleteTopicsResponse()
		for _, asked := range deletedTopics(request) {
			response.Topics = append(response.Topics, kmsg.DeleteTopicsResponseTopic{
				Topic: asked.Topic, TopicID: asked.TopicID, ErrorCode: code, ErrorMessage: message,
			})
		}
		return response
	case *kmsg.CreatePartitionsRequest:
		response := kmsg.NewPtrCreatePartitionsResponse()
		for i := range request.Topics {
			response.Topics = append(response.Topics, kmsg.CreatePartitionsResponseTopic{
				Topic: request.Topics[i].Topic, ErrorCode: code, ErrorMessage: message,
			})
		}
		return response
	case *kmsg.StreamsGroupDescribeRequest:
		return rejectStreamsGroups(request, err)
	case *kmsg.DescribeConfigsRequest:
		response := kmsg.NewPtrDescribeConfigsResponse()
		for i := range request.Resources {
			response.Resources = append(response.Resources, kmsg.DescribeConfigsResponseResource{
				ResourceType: request.Resources[i].ResourceType, ResourceName: request.Resources[i].ResourceName,
				ErrorCode: code, ErrorMessage: message,
			})
		}
		return response
	case *kmsg.AlterConfigsRequest:
		response := kmsg.NewPtrAlterConfigsResponse()
		for i := range request.Resources {
			response.Resources = append(response.Resources, kmsg.AlterConfigsResponseResource{
				ResourceType: request.Resources[i].ResourceType, ResourceName: request.Resources[i].ResourceName,
				ErrorCode: code, ErrorMessage: message,
			})
		}
		return response
	case *kmsg.IncrementalAlterConfigsRequest:
		response := kmsg.NewPtrIncrementalAlterConfigsResponse()
		for i := range request.Resources {
			response.Resources = append(response.Resources, kmsg.IncrementalAlterConfigsResponseResource{
				ResourceType: request.Resources[i].ResourceType, ResourceName: request.Resources[i].ResourceName,
				ErrorCode: code, ErrorMessage: message,
			})
		}
		return response
	}
	return nil
}

// rejectPartitions builds a response that fails each requested partition with err. It returns nil for APIs that it does
// not cover.
func rejectPartitions(request kmsg.Request, err error) kmsg.Response {
	code, message := fail(err)
	switch request := request.(type) {
	case *kmsg.ElectLeadersRequest:
		response := kmsg.NewPtrElectLeadersResponse()
		response.ErrorCode = code
		for i := range request.Topics {
			topic := kmsg.ElectLeadersResponseTopic{Topic: request.Topics[i].Topic}
			for _, partition := range request.Topics[i].Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.ElectLeadersResponseTopicPartition{
					Partition: partition, ErrorCode: code, ErrorMessage: message,
				})
			}
			response.Topics = append(response.Topics, topic)
		}
		return response
	case *kmsg.AlterPartitionAssignmentsRequest:
		response := kmsg.NewPtrAlterPartitionAssignmentsResponse()
		response.ErrorCode, response.ErrorMessage = code, message
		for _, asked := range request.Topics {
			topic := kmsg.AlterPartitionAssignmentsResponseTopic{Topic: asked.Topic}
			for _, one := range asked.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.AlterPartitionAssignmentsResponseTopicPartition{
					Partition: one.Partition, ErrorCode: code, ErrorMessage: message,
				})
			}
			response.Topics = append(response.Topics, topic)
		}
		return response
	case *kmsg.AlterReplicaLogDirsRequest:
		response := kmsg.NewPtrAlterReplicaLogDirsResponse()
		for _, dir := range request.Dirs {
			for _, asked := range dir.Topics {
				topic := kmsg.AlterReplicaLogDirsResponseTopic{Topic: asked.Topic}
				for _, partition := range asked.Partitions {
					topic.Partitions = append(topic.Partitions, kmsg.AlterReplicaLogDirsResponseTopicPartition{
						Partition: partition, ErrorCode: code,
					})
				}
				response.Topics = append(response.Topics, topic)
			}
		}
		return response
	case *kmsg.WriteTxnMarkersRequest:
		return markersResponse(request, slices.Repeat([]error{err}, len(markersOf(request))))
	}
	return nil
}

// rejectAccess builds a response that fails each requested ACL, quota or SCRAM user with err. It returns nil for APIs
// that it does not cover.
func rejectAccess(request kmsg.Request, err error) kmsg.Response {
	code, message := fail(err)
	switch request := request.(type) {
	case *kmsg.CreateACLsRequest:
		one := []kmsg.CreateACLsResponseResult{{ErrorCode: code, ErrorMessage: message}}
		return &kmsg.CreateACLsResponse{Results: slices.Repeat(one, len(request.Creations))}
	case *kmsg.DeleteACLsRequest:
		one := []kmsg.DeleteACLsResponseResult{{ErrorCode: code, ErrorMessage: message}}
		return &kmsg.DeleteACLsResponse{Results: slices.Repeat(one, len(request.Filters))}
	case *kmsg.AlterClientQuotasRequest:
		response := kmsg.NewPtrAlterClientQuotasResponse()
		for _, asked := range request.Entries {
			entry := kmsg.AlterClientQuotasResponseEntry{ErrorCode: code, ErrorMessage: message}
			for _, part := range asked.Entity {
				entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: part.Type, Name: part.Name})
			}
			response.Entries = append(response.Entries, entry)
		}
		return response
	case *kmsg.DescribeUserSCRAMCredentialsRequest:
		one := []kmsg.DescribeUserSCRAMCredentialsResponseResult{{ErrorCode: code, ErrorMessage: message}}
		return &kmsg.DescribeUserSCRAMCredentialsResponse{
			ErrorCode: code, ErrorMessage: message, Results: slices.Repeat(one, len(request.Users)),
		}
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		users := map[string]bool{}
		for _, one := range request.Deletions {
			users[one.Name] = true
		}
		for _, one := range request.Upsertions {
			users[one.Name] = true
		}
		response := kmsg.NewPtrAlterUserSCRAMCredentialsResponse()
		for _, user := range slices.Sorted(maps.Keys(users)) {
			response.Results = append(response.Results, kmsg.AlterUserSCRAMCredentialsResponseResult{
				User: user, ErrorCode: code, ErrorMessage: message,
			})
		}
		return response
	}
	return nil
}
