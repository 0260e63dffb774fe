package duplex

import (
	"context"
	"encoding/json"
)

// Method is the number of an RPC method, typed with its request and response, which are encoded as JSON.
type Method[Request, Response any] byte

// Serve registers handle as the method's handler on c. Call it before c.Run.
func (m Method[Request, Response]) Serve(c *Conn, handle func(context.Context, Request) (Response, error)) {
	c.Serve(byte(m), func(ctx context.Context, data []byte) ([]byte, error) {
		var request Request
		if err := json.Unmarshal(data, &request); err != nil {
			return nil, err
		}
		response, err := handle(ctx, request)
		if err != nil {
			return nil, err
		}
		return json.Marshal(response)
	})
}

// Call calls the method at the other end.
func (m Method[Request, Response]) Call(ctx context.Context, c *Conn, request Request) (response Response, err error) {
	data, err := json.Marshal(request)
	if err == nil {
		data, err = c.Call(ctx, byte(m), data)
	}
	if err == nil {
		err = json.Unmarshal(data, &response)
	}
	return response, err
}
