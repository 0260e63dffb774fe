package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
)

// A question is a call of package rpc between brokers. It is sent as a DescribeTransactions request with no
// transactional ids and a firn-specific tagged field. docs/internals/format.md has the layout.
const (
	questionHeaderSize = 9 // kind, sender id, timeout in milliseconds
	resultHeaderSize   = 2 // error code
)

// Question is an internal RPC from one broker to another.
type Question struct {
	Kind    byte
	From    kafka.BrokerID
	Timeout time.Duration // the sender's timeout
	Bytes   []byte
}

// Request encodes the question as a Kafka request.
func (q Question) Request() *kmsg.DescribeTransactionsRequest {
	field := append(make([]byte, 0, questionHeaderSize+len(q.Bytes)), q.Kind)
	field = binary.BigEndian.AppendUint32(field, uint32(q.From))
	field = binary.BigEndian.AppendUint32(field, uint32((q.Timeout + time.Millisecond - 1).Milliseconds()))
	request := kmsg.NewPtrDescribeTransactionsRequest()
	request.UnknownTags.Set(inquiryTag, append(field, q.Bytes...))
	return request
}

// QuestionIn extracts the internal RPC from a DescribeTransactions request. found is false for an ordinary client
// request. q.Bytes aliases the request.
func QuestionIn(request *kmsg.DescribeTransactionsRequest) (q Question, found bool) {
	field := kafka.Tagged(&request.UnknownTags, inquiryTag)
	if len(field) < questionHeaderSize {
		return Question{}, false
	}
	return Question{
		Kind: field[0], From: kafka.BrokerID(binary.BigEndian.Uint32(field[1:])),
		Timeout: time.Duration(binary.BigEndian.Uint32(field[5:])) * time.Millisecond, Bytes: field[questionHeaderSize:],
	}, true
}

// NewQuestionResponse encodes the result or error of a Question. For rpc.ErrUnsupported it omits the tagged field.
func NewQuestionResponse(result []byte, err error) *kmsg.DescribeTransactionsResponse {
	response := kmsg.NewPtrDescribeTransactionsResponse()
	if errors.Is(err, rpc.ErrUnsupported) {
		return response
	}
	if err != nil {
		result = []byte(err.Error())
	}
	field := binary.BigEndian.AppendUint16(make([]byte, 0, resultHeaderSize+len(result)), uint16(kafka.CodeOf(err)))
	response.UnknownTags.Set(inquiryTag, append(field, result...))
	return response
}

// QuestionResult decodes a response from NewQuestionResponse. The result aliases the response.
func QuestionResult(response *kmsg.DescribeTransactionsResponse) ([]byte, error) {
	field := kafka.Tagged(&response.UnknownTags, inquiryTag)
	if len(field) < resultHeaderSize {
		return nil, rpc.ErrUnsupported
	}
	code, rest := kafka.Errno(binary.BigEndian.Uint16(field)), field[resultHeaderSize:]
	switch {
	case code == kafka.None:
		return rest, nil
	case string(rest) == rpc.ErrTooLarge.Error():
		return nil, fmt.Errorf("the response: %w", rpc.ErrTooLarge)
	}
	return nil, &peerError{text: string(rest), code: code}
}

// peerError is an error returned by another broker.
type peerError struct {
	text string
	code kafka.Errno
}

func (e *peerError) Error() string { return e.text }
func (e *peerError) Unwrap() error { return e.code }
