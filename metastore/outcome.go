package metastore

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/firnlog/firn/internal/buildinfo"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// outcomeVersion is the version of an encoded outcome, the leader's response to a command that a follower forwarded:
//
//	1 byte   version, 1
//	uvarint  log index of the command; 0 if it has none
//	error    see below
//	1 byte   type of the result, followed by the result
//
// An error starts with its text, as a nullable string. Unless that is null, the Kafka error code (varint) follows, and
// then one byte with the error's index in sentinels, or 0.
const outcomeVersion = 1

// The tags that identify the type of the result in an encoded outcome.
const (
	resultNone          = 0
	resultUUID          = 1
	resultInt64         = 2
	resultRegistration  = 3
	resultProducerIDs   = 4
	resultTopics        = 5
	resultEpochsBumped  = 6
	resultTierState     = 7
	resultLapsedUploads = 8
	resultPartitions    = 9
	resultBytes         = 10
)

// sentinels returns the sentinel errors, indexed by their number in an outcome. The numbers must never change.
func sentinels() []error {
	return []error{
		1: command.ErrTierMoved,
		2: command.ErrUploadNotReserved,
		3: command.ErrTierNotOpen,
		4: command.ErrNoPin,
		5: ErrUnknownOutcome,
		6: ErrNotLeader,
		7: ErrStopped,
	}
}

// foreignError is an error received from another node, with its text, Kafka error code and sentinel.
type foreignError struct {
	text     string
	code     kafka.Errno
	sentinel error
}

func (e *foreignError) Error() string { return e.text }

func (e *foreignError) Unwrap() []error {
	if e.sentinel == nil {
		return []error{e.code}
	}
	return []error{e.code, e.sentinel}
}

// AppendError encodes an error, which may be nil, for another node.
func AppendError(dst []byte, err error) []byte {
	if err == nil {
		return command.AppendNullableString(dst, nil)
	}
	text := err.Error()
	dst = command.AppendNullableString(dst, &text)
	dst = binary.AppendVarint(dst, int64(kafka.CodeOf(err)))
	for number, sentinel := range sentinels() {
		if sentinel != nil && errors.Is(err, sentinel) {
			return append(dst, byte(number))
		}
	}
	return append(dst, 0)
}

// ReadError decodes what AppendError wrote. The error has the original's text, Kafka code and sentinel.
func ReadError(c *command.Cursor) error {
	text := c.NullableString()
	if text == nil {
		return nil
	}
	err := &foreignError{text: *text, code: kafka.Errno(c.Int32())}
	if number := int(c.Uint8()); number < len(sentinels()) {
		err.sentinel = sentinels()[number]
	}
	return err
}

// encodeOutcome encodes a command's log index, error and result. It fails for an unknown result type.
func encodeOutcome(index uint64, outcome applied) ([]byte, error) {
	dst := binary.AppendUvarint([]byte{outcomeVersion}, index)
	dst = AppendError(dst, outcome.err)
	switch result := outcome.result.(type) {
	case nil:
		return append(dst, resultNone), nil
	case kafka.UUID:
		return append(append(dst, resultUUID), result[:]...), nil
	case int64:
		return binary.AppendVarint(append(dst, resultInt64), result), nil
	case command.BrokerRegistration:
		return binary.AppendVarint(append(dst, resultRegistration), result.Epoch), nil
	case command.ProducerIDBlock:
		dst = binary.AppendVarint(append(dst, resultProducerIDs), result.First)
		return binary.AppendVarint(dst, result.End), nil
	case []command.TopicResult:
		dst = binary.AppendUvarint(append(dst, resultTopics), uint64(len(result)))
		for _, topic := range result {
			dst = command.AppendString(append(dst, topic.ID[:]...), topic.Name)
			dst = AppendError(dst, topic.Err)
		}
		return dst, nil
	case command.EpochsBumped:
		return binary.AppendVarint(append(dst, resultEpochsBumped), int64(result.Partitions)), nil
	case image.TierState:
		return command.AppendString(append(dst, resultTierState), string(encodeTier(&result))), nil
	case command.ReservationsLapsed:
		return binary.AppendVarint(append(dst, resultLapsedUploads), int64(result.Uploads)), nil
	case []byte:
		return command.AppendString(append(dst, resultBytes), string(result)), nil
	case command.PartitionsChanged:
		dst = binary.AppendVarint(append(dst, resultPartitions), int64(result.Changed))
		dst = binary.AppendUvarint(dst, uint64(len(result.Outdated)))
		for _, number := range result.Outdated {
			dst = binary.AppendUvarint(dst, uint64(number))
		}
		return dst, nil
	}
	return nil, fmt.Errorf("a result of type %T has no encoding", outcome.result)
}

func parseOutcome(data []byte) (index uint64, outcome applied, err error) {
	c := command.NewCursor(data)
	if version := c.Uint8(); version != outcomeVersion {
		c.Fail(fmt.Sprintf("version %d is not supported by release %s", version, buildinfo.Release))
	}
	index = c.Uvarint()
	outcome.err = ReadError(&c)
	switch kind := c.Uint8(); kind {
	case resultNone:
	case resultUUID:
		outcome.result = c.UUID()
	case resultInt64:
		outcome.result = c.Int64()
	case resultRegistration:
		outcome.result = command.BrokerRegistration{Epoch: c.Int64()}
	case resultProducerIDs:
		outcome.result = command.ProducerIDBlock{First: c.Int64(), End: c.Int64()}
	case resultTopics:
		const minBytes = 16 + 1 + 1 // id, an empty name, no error
		topics := make([]command.TopicResult, c.Count(minBytes))
		for i := range topics {
			topics[i] = command.TopicResult{ID: c.UUID(), Name: c.String(), Err: ReadError(&c)}
		}
		outcome.result = topics
	case resultEpochsBumped:
		outcome.result = command.EpochsBumped{Partitions: int(c.Int64())}
	case resultTierState:
		tier, err := parseTier([]byte(c.String()))
		if err != nil {
			c.Fail(err.Error())
		} else {
			outcome.result = *tier
		}
	case resultLapsedUploads:
		outcome.result = command.ReservationsLapsed{Uploads: int(c.Int64())}
	case resultBytes:
		outcome.result = []byte(c.String())
	case resultPartitions:
		result := command.PartitionsChanged{Changed: int(c.Int64())}
		for range c.Count(1) {
			result.Outdated = append(result.Outdated, int(c.Uvarint()))
		}
		outcome.result = result
	default:
		c.Fail(fmt.Sprintf("result type %d is not supported by release %s", kind, buildinfo.Release))
	}
	if err := c.Finish(); err != nil {
		return 0, applied{}, fmt.Errorf("parse the result of a command: %w", err)
	}
	return index, outcome, nil
}
