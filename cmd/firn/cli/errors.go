package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn/cmd/firn/httpapi"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/query/where"
	"github.com/firnlog/firn/internal/schema"
)

// The exit statuses of failed commands, by which scripts can distinguish the kinds of failure.
const (
	ExitFailed  = 1
	ExitUsage   = 2
	ExitPartial = 3 // some items succeeded and others failed
	ExitDenied  = 4 // not authenticated, or not authorised
)

// usageError reports an invalid command line.
type usageError struct {
	command string
	err     error
}

func (e usageError) Error() string { return fmt.Sprintf("%v (see %s --help)", e.err, e.command) }
func (e usageError) Unwrap() error { return e.err }

// UsageError marks err as caused by an invalid command line, and adds a pointer to the command's --help.
func UsageError(cmd *cobra.Command, err error) error { return usageError{cmd.CommandPath(), err} }

// partialError is an error with the exit status ExitPartial, for example because only some items failed.
type partialError struct{ err error }

func (e partialError) Error() string { return e.err.Error() }
func (e partialError) Unwrap() error { return e.err }

// soleError wraps the error of a command that acted on a single item, such as one topic. No result table is printed for
// it.
type soleError struct{ err error }

func (e soleError) Error() string { return e.err.Error() }
func (e soleError) Unwrap() error { return e.err }

// Failures combines the errors of a command that acts on total items. noun is the kind of item, such as "topic". It
// returns nil if no item failed. If only some did, the error is marked as by Partial.
func Failures(noun string, total int, failed []error) error {
	switch {
	case len(failed) == 0:
		return nil
	case total == 1:
		return soleError{failed[0]}
	case len(failed) == total:
		return fmt.Errorf("all %d %ss failed, first error: %w", total, noun, failed[0])
	}
	return partialError{fmt.Errorf("%d of %d %ss failed, first error: %w", len(failed), total, noun, failed[0])}
}

// ExitStatus returns the process exit status for err, which is 0 if err is nil.
func ExitStatus(err error) int {
	var usage usageError
	var partial partialError
	switch {
	case err == nil:
		return 0
	case isDenied(err):
		return ExitDenied
	case errors.As(err, &usage):
		return ExitUsage
	case errors.As(err, &partial):
		return ExitPartial
	}
	return ExitFailed
}

// isDenied reports whether err is an authentication or authorization failure.
func isDenied(err error) bool {
	var code *kerr.Error
	if !errors.As(err, &code) {
		return errors.As(err, new(deniedError)) || errors.As(err, new(httpapi.DeniedError)) ||
			errors.Is(err, schema.ErrLogin) || errors.Is(err, schema.ErrForbidden)
	}
	switch code.Code {
	case kerr.TopicAuthorizationFailed.Code, kerr.GroupAuthorizationFailed.Code, kerr.ClusterAuthorizationFailed.Code,
		kerr.TransactionalIDAuthorizationFailed.Code, kerr.DelegationTokenAuthorizationFailed.Code,
		kerr.SaslAuthenticationFailed.Code:
		return true
	}
	return false
}

// PrintError writes a command's error to w as a single line. It does nothing if err is nil.
func PrintError(ctx context.Context, w io.Writer, err error) {
	line := ErrorLine(ctx, err)
	if line == "" {
		return
	}
	name := "firn:"
	if HasColours(w) {
		name = colourError + name + ColourEnd
	}
	fmt.Fprintf(w, "%s %s\n", name, line)
	if syntax, found := errors.AsType[*where.SyntaxError](err); found {
		for line := range strings.SplitSeq(syntax.Excerpt, "\n") {
			fmt.Fprintf(w, "  %s\n", Printable(line))
		}
	}
}

// ErrorLine formats an error as a single printable line, with advice if there is any.
func ErrorLine(ctx context.Context, err error) string {
	if err == nil {
		return ""
	}
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return "interrupted"
	}
	lines := strings.FieldsFunc(err.Error(), func(r rune) bool { return r == '\n' || r == '\r' })
	for i := range lines {
		lines[i] = strings.TrimSpace(lines[i])
	}
	line := Printable(strings.Join(lines, "; "))
	if advice := adviceFor(err); advice != "" {
		line = strings.TrimRight(line, ".") + "; " + advice
	}
	return line
}

// adviceFor returns advice for common Kafka errors, or "".
func adviceFor(err error) string {
	if strings.Contains(err.Error(), "unable to dial") && errors.Is(err, syscall.ECONNREFUSED) { // kgo's message
		return "if that broker has just failed, others take over within a few seconds: try again"
	}
	var code *kerr.Error
	if !errors.As(err, &code) {
		return ""
	}
	switch code.Code {
	case kerr.UnknownTopicOrPartition.Code:
		return "`firn topic list` lists the topics, `firn topic create` creates one"
	case kerr.LeaderNotAvailable.Code:
		return "no in-sync replica of the partition is up, or its leader is still starting: see `firn topic describe`"
	case kerr.CoordinatorNotAvailable.Code:
		return "the coordinator is down or still starting: see `firn cluster status`"
	case kerr.TopicAlreadyExists.Code:
		return "use --if-not-exists to ignore this, or `firn topic alter` to change its settings"
	case kerr.MessageTooLarge.Code:
		return "raise the topic's max.message.bytes with `firn topic alter`, or send smaller records"
	case kerr.InvalidReplicationFactor.Code:
		return "choose another replication factor with -r"
	case kerr.NotEnoughReplicas.Code, kerr.NotEnoughReplicasAfterAppend.Code:
		return "`firn topic describe` shows the ISR: start the brokers of the missing replicas, or lower the minimum with " +
			"`firn topic alter TOPIC -c min.insync.replicas=N`"
	case kerr.OffsetOutOfRange.Code:
		return "`firn topic describe` shows the start and end offsets"
	case kerr.GroupIDNotFound.Code:
		return "`firn group list` lists the groups"
	case kerr.NonEmptyGroup.Code:
		return "stop its members first: `firn group describe` lists them"
	case kerr.GroupSubscribedToTopic.Code:
		return "members of the group are subscribed to this topic: stop them first"
	case kerr.TransactionalIDNotFound.Code:
		return "`firn txn list` lists the transactional ids"
	case kerr.ProducerFenced.Code, kerr.InvalidProducerEpoch.Code:
		return "another producer has taken over the transactional id, or its transaction has timed out"
	case kerr.InvalidRecord.Code:
		return "`firn topic describe` shows the topic settings that records must satisfy"
	}
	return securityAdvice(code)
}

// BrokerFailure unwraps a kadm.ShardErrors that holds a single error, to shorten the message.
func BrokerFailure(err error) error {
	var several *kadm.ShardErrors
	if errors.As(err, &several) && len(several.Errs) == 1 {
		return several.Errs[0].Err
	}
	return err
}

// KafkaError adds the broker's error message, if any, to a protocol error.
func KafkaError(err error, message string) error {
	if err == nil || message == "" {
		return err
	}
	var code *kerr.Error
	if errors.As(err, &code) {
		return BrokerError{Code: code, Message: message}
	}
	return fmt.Errorf("%w: %s", err, message)
}

// BrokerError is a Kafka error code with the broker's message, which replaces the code's generic description.
type BrokerError struct {
	Code    *kerr.Error
	Message string
}

func (e BrokerError) Error() string { return e.Code.Message + ": " + e.Message }
func (e BrokerError) Unwrap() error { return e.Code }

// ErrIncompleteResponse means that a response omits a requested item.
var ErrIncompleteResponse = records.ErrIncompleteResponse

// RequireInResponse returns ErrIncompleteResponse unless answered is true.
func RequireInResponse(answered bool) error {
	if answered {
		return nil
	}
	return ErrIncompleteResponse
}
