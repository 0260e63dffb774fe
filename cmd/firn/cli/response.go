package cli

import "github.com/twmb/franz-go/pkg/kerr"

// ResponseError converts a response's error code and message to an error, like KafkaError. It returns nil for code 0.
func ResponseError(code int16, message *string) error {
	if message == nil {
		return kerr.ErrorForCode(code)
	}
	return KafkaError(kerr.ErrorForCode(code), *message)
}
