package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

// saslHandshake rejects SaslHandshake v0–v1 on a listener without SASL.
func (h *Handlers) saslHandshake(req *wire.Request, _ *kmsg.SASLHandshakeRequest) wire.Reply {
	resp := kmsg.NewPtrSASLHandshakeResponse()
	resp.ErrorCode = int16(kafka.IllegalSASLState)
	return now(req, resp)
}

// saslAuthenticate rejects SaslAuthenticate v0–v2 on a listener without SASL.
func (h *Handlers) saslAuthenticate(req *wire.Request, _ *kmsg.SASLAuthenticateRequest) wire.Reply {
	resp := kmsg.NewPtrSASLAuthenticateResponse()
	resp.ErrorCode = int16(kafka.IllegalSASLState)
	resp.ErrorMessage = kmsg.StringPtr("this listener does not use SASL: connect without it")
	return now(req, resp)
}
