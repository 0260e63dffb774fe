package rpc

import (
	"bytes"
	"context"
	"encoding/gob"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/invariant"
	"github.com/firnlog/firn/internal/kafka"
)

// Method is a kind whose encoding is JSON or Gob, with the types of its request and response. Declare it as a constant:
//
//	const healthRPC = rpc.Method[struct{}, health.Report](rpc.Health)
type Method[Request, Response any] Kind

// Serve registers a typed handler.
func (m Method[Request, Response]) Serve(server Server, handle func(context.Context, Request) (Response, error)) {
	encoding := m.encoding()
	server.Serve(Kind(m), func(ctx context.Context, _ kafka.BrokerID, data []byte) ([]byte, error) {
		var request Request
		if len(data) > 0 || encoding != JSON { // in JSON, an empty request is the zero value
			if err := encoding.decode(data, &request); err != nil {
				return nil, fmt.Errorf("failed to decode the request: %w: %w", err, kafka.InvalidRequest)
			}
		}
		response, err := handle(ctx, request)
		if err != nil {
			return nil, err
		}
		return encoding.encode(response)
	})
}

// Call is like Brokers.Call, but encodes the request and decodes the response.
func (m Method[Request, Response]) Call(ctx context.Context, brokers Brokers, broker kafka.BrokerID, request Request) (
	Response, error,
) {
	data, err := brokers.Call(ctx, broker, Kind(m), m.Encode(request))
	result := m.Decode(Result[[]byte]{broker, data, err})
	return result.Response, result.Err
}

// CallEach is like Brokers.CallEach, but encodes the requests and decodes the responses.
func (m Method[Request, Response]) CallEach(ctx context.Context, brokers Brokers, requests map[kafka.BrokerID]Request,
) []Result[Response] {
	encoded := make(map[kafka.BrokerID][]byte, len(requests))
	for broker, request := range requests {
		encoded[broker] = m.Encode(request)
	}
	results := make([]Result[Response], 0, len(requests))
	for _, result := range brokers.CallEach(ctx, Kind(m), encoded) {
		results = append(results, m.Decode(result))
	}
	return results
}

// Encode returns the encoded request, or nil if its type is struct{}.
func (m Method[Request, Response]) Encode(request Request) []byte {
	if _, empty := any(request).(struct{}); empty {
		return nil
	}
	data, err := m.encoding().encode(request)
	invariant.Check(err == nil, "failed to encode a request of RPC %q: %v", Kind(m), err)
	return data
}

// Decode decodes the response in a result, unless the call has failed.
func (m Method[Request, Response]) Decode(raw Result[[]byte]) Result[Response] {
	result := Result[Response]{Broker: raw.Broker, Err: raw.Err}
	if raw.Err == nil {
		if err := m.encoding().decode(raw.Response, &result.Response); err != nil {
			result.Err = fmt.Errorf("failed to decode the response of broker %d: %w", raw.Broker, err)
		}
	}
	return result
}

func (m Method[Request, Response]) encoding() Encoding {
	table := Table()
	i := slices.IndexFunc(table, func(spec Spec) bool { return spec.Kind == Kind(m) && spec.Encoding != Binary })
	invariant.Check(i >= 0, "RPC %q has no row with JSON or Gob in the table", Kind(m))
	return table[i].Encoding
}

func (e Encoding) encode(value any) ([]byte, error) {
	if e == JSON {
		return json.Marshal(value)
	}
	var data bytes.Buffer
	err := gob.NewEncoder(&data).Encode(value)
	return data.Bytes(), err
}

func (e Encoding) decode(data []byte, into any) error {
	if e == JSON {
		return json.Unmarshal(data, into)
	}
	return gob.NewDecoder(bytes.NewReader(data)).Decode(into)
}
