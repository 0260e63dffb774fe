package cli

import "github.com/twmb/franz-go/pkg/kerr"

// AnswerError is KafkaError for a code and a message as they stand in a response; nil for the code 0.
func AnswerError(code int16, message *string) error {
	if message == nil {
		return kerr.ErrorForCode(code)
	}
	return KafkaError(kerr.ErrorForCode(code), *message)
}
