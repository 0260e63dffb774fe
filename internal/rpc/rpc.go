// Package rpc has the words for questions that one broker asks others: what only they know of their logs, their groups
// and themselves. Whoever answers for the whole cluster uses it; cluster/peers carries the questions. It knows nothing of
// what is in them, and nothing of users: the one who asks has checked their rights.
package rpc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

const (
	// MaxQuestionBytes leaves room within the smallest bound of a request that lists things.
	MaxQuestionBytes = 4 << 20
	// MaxAnswerBytes is some 300 bytes for each of 100 000 partitions.
	MaxAnswerBytes = 32 << 20
	// Patience is the deadline of a question whose context has none: how long a person waits for a silent broker.
	Patience = 3 * time.Second
	// MaxWait is the latest deadline. A broker answers every request within this time.
	MaxWait = 30 * time.Second
)

var (
	// ErrNotKnown is what a broker of an older release answers, and one that does not serve the kind of question.
	ErrNotKnown = errors.New("the question is not known: the broker runs another release")
	// ErrFenced stands for the answer of a broker that was left out, since the controller does not hear from it.
	ErrFenced = errors.New("it is fenced")
	// ErrWrongBroker says that a broker's address has reached another broker, or another cluster.
	ErrWrongBroker = errors.New("connected to the wrong broker")
	// ErrTooLarge says that a question or an answer is above its limit.
	ErrTooLarge = fmt.Errorf("it is too large to go between brokers: %w", kafka.MessageTooLarge)
)

// Duty answers a question. Its context ends with the asker's deadline, and when the node stops. A question may come
// twice, unless it was asked by AskOnce. Of an error the asker gets the text and Kafka's code.
type Duty = func(ctx context.Context, from kafka.BrokerID, question []byte) (answer []byte, err error)

// Answer is what one of several brokers has said, or why it has not.
type Answer struct {
	Broker kafka.BrokerID
	Bytes  []byte
	Err    error
}

// Brokers are the brokers of a cluster, as one of its nodes reaches them (peers.Questions).
type Brokers interface {
	// Serve has this node answer the questions of a kind.
	Serve(kind byte, duty Duty)
	// Ask asks one broker, which may be this node.
	Ask(ctx context.Context, broker kafka.BrokerID, kind byte, question []byte) ([]byte, error)
	// AskOnce is Ask for a question that changes something. After a failure it may have been carried out, once.
	AskOnce(ctx context.Context, broker kafka.BrokerID, kind byte, question []byte) ([]byte, error)
	// AskAll asks all registered brokers and this node, as AskEach does.
	AskAll(ctx context.Context, kind byte, question []byte) []Answer
	// AskEach asks brokers side by side, but for those that are fenced. There is an answer for each, ordered by id.
	AskEach(ctx context.Context, kind byte, questions map[kafka.BrokerID][]byte) []Answer
}

// JSONDuty is a duty whose questions and answers are JSON, in which releases may differ by fields.
func JSONDuty[Q, A any](answer func(ctx context.Context, question Q) (A, error)) Duty {
	return func(ctx context.Context, _ kafka.BrokerID, text []byte) ([]byte, error) {
		var question Q
		if len(text) > 0 {
			if err := json.Unmarshal(text, &question); err != nil {
				return nil, fmt.Errorf("the question cannot be read: %w: %w", err, kafka.InvalidRequest)
			}
		}
		document, err := answer(ctx, question)
		if err != nil {
			return nil, err
		}
		return json.Marshal(document)
	}
}

// JSON asks a broker that has a JSONDuty.
func JSON[A any](ctx context.Context, brokers Brokers, broker kafka.BrokerID, kind byte, question any) (A, error) {
	answer := Answer{Broker: broker}
	if answer.Bytes, answer.Err = json.Marshal(question); answer.Err == nil {
		answer.Bytes, answer.Err = brokers.Ask(ctx, broker, kind, answer.Bytes)
	}
	return Decode[A](answer)
}

// Decode reads the answer of a JSONDuty.
func Decode[A any](answer Answer) (document A, err error) {
	if answer.Err != nil {
		return document, answer.Err
	}
	if err := json.Unmarshal(answer.Bytes, &document); err != nil {
		return document, fmt.Errorf("the answer of broker %d cannot be read: %w", answer.Broker, err)
	}
	return document, nil
}
