package call

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/firnlog/firn/internal/kafka"
)

// rejection is an error with an explicit HTTP status.
type rejection struct {
	status int
	err    error
}

func (r *rejection) Error() string { return r.err.Error() }
func (r *rejection) Unwrap() error { return r.err }

// Reject returns an error with an HTTP status.
func Reject(status int, format string, args ...any) error {
	return &rejection{status, fmt.Errorf(format, args...)}
}

// IsRejection reports whether an error carries an HTTP status from Reject.
func IsRejection(err error) bool { return errors.As(err, new(*rejection)) }

// KafkaError converts the error code and message of a Kafka response to an error, or nil.
func KafkaError(code int16, message *string) error {
	switch {
	case code == 0:
		return nil
	case message == nil || *message == "":
		return kafka.Errno(code)
	}
	return fmt.Errorf("%s: %w", *message, kafka.Errno(code))
}

// StatusOf returns the HTTP status for an error. Errors that are not the caller's fault may be transient, and map to
// 503.
func StatusOf(err error) int {
	if rejected, ok := errors.AsType[*rejection](err); ok {
		return rejected.status
	}
	switch kafka.CodeOf(err) {
	case kafka.TopicAuthorizationFailed, kafka.GroupAuthorizationFailed, kafka.ClusterAuthorizationFailed,
		kafka.TransactionalIDAuthorizationFailed:
		return http.StatusForbidden
	case kafka.UnknownTopicOrPartition, kafka.UnknownTopicID, kafka.GroupIDNotFound, kafka.ResourceNotFound:
		return http.StatusNotFound
	case kafka.InvalidRequest, kafka.InvalidTopic, kafka.InvalidConfig, kafka.InvalidPartitions,
		kafka.InvalidReplicationFactor, kafka.InvalidGroupID, kafka.InvalidRecord, kafka.InvalidTimestamp,
		kafka.MessageTooLarge, kafka.OffsetOutOfRange, kafka.UnacceptableCredential, kafka.UnsupportedSASLMechanism,
		kafka.DuplicateResource:
		return http.StatusBadRequest
	case kafka.TopicAlreadyExists, kafka.TopicDeletionDisabled, kafka.NonEmptyGroup, kafka.GroupSubscribedToTopic,
		kafka.UnknownMemberID, kafka.PolicyViolation, kafka.SecurityDisabled, kafka.UnsupportedVersion:
		return http.StatusConflict
	case kafka.ThrottlingQuotaExceeded:
		return http.StatusTooManyRequests
	}
	return http.StatusServiceUnavailable
}
