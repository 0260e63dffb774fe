package view

import (
	"reflect"
	"slices"
	"testing"

	"github.com/firnlog/firn/internal/testing/released"
)

// documents are what the HTTP API answers with and takes, field by field.
func documents() map[string]string {
	fields := map[string]string{}
	for name, document := range map[string]any{
		"GET /api/v1/compaction/{topic}": TopicCompaction{}, "POST /api/v1/pins takes": PinRequest{},
		"POST /api/v1/pins": Pin{}, "GET /api/v1/pins": Pins{}, "GET /api/v1/tier": TierStatus{},
		"GET /api/v1/tier/{topic}": TierObjects{}, "GET /api/v1/verify": Verification{}, "GET /api/v1/garbage": Garbage{},
		"an error": Error{}, "GET /api/v1/health": Health{},
	} {
		released.JSONFields(name+" ", reflect.TypeOf(document), fields)
	}
	return fields
}

// screenDocuments are the requests and responses of the routes that the console uses.
func screenDocuments() []any {
	return []any{
		Overview{}, Topics{}, NewTopic{}, Topic{}, TopicGroups{}, TopicSettings{}, SettingsChange{}, TopicACLs{},
		TopicLoss{}, MorePartitions{}, Groups{}, Group{}, ResetPlan{}, Reset{}, History{}, TopicHistory{},
		RestorePreview{}, Session{}, Login{}, TopicLoss{}, Users{}, UserChange{}, ACLs{}, ACLChange{}, ACLDecision{},
		Quotas{}, Denials{}, MessagesUpdate{}, NewMessage{}, Produced{}, Replay{}, ReplayUpdate{},
		HistogramUpdate{}, NodeInfo{}, NodeProfiles{}, TopicSizes{}, SettingsPreview{}, DownloadSummary{},
	}
}

// featureDocuments are those of undo, packing, erasure, tables, schemas, read replicas, links and the scrub.
func featureDocuments() []any {
	return []any{
		Undo{}, UndoTopic{}, UndoneTopic{}, UndoRecords{}, UndoneRecords{}, UndoDrop{}, Dropped{}, Packing{},
		PackEstimate{}, PinStatus{}, Erasures{}, Erasure{}, ErasureEstimate{}, TopicTable{}, Subjects{}, Subject{},
		NewAttachment{}, Attachments{}, Attachment{}, LinkOptions{}, Links{}, Link{}, LinkChange{}, LinkPromotion{},
		LinkCheck{}, LinkUsers{}, LinkUserResults{}, TierDrop{}, Scrub{}, ErasureOrder{}, ErasureEstimates{},
	}
}

// Scripts read these documents.
func TestFieldsOfReleasedDocumentsStay(t *testing.T) {
	fields := documents()
	for _, document := range slices.Concat(screenDocuments(), featureDocuments(), []any{Done{}}) {
		kind := reflect.TypeOf(document)
		released.JSONFields(kind.Name()+" ", kind, fields)
	}
	released.Check(t, "http-json", fields)
}
