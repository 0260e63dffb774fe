package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

// noTokens is the error for all delegation token requests (KIP-48), which firn does not support. Kafka returns it to
// unauthenticated clients.
const noTokens = int16(kafka.DelegationTokenRequestNotAllowed)

// createDelegationToken serves CreateDelegationToken v1–v3.
func (h *Handlers) createDelegationToken(req *wire.Request, _ *kmsg.CreateDelegationTokenRequest) wire.Reply {
	resp := kmsg.NewPtrCreateDelegationTokenResponse()
	resp.ErrorCode = noTokens
	resp.PrincipalType, resp.PrincipalName = "User", "ANONYMOUS"
	resp.TokenRequesterPrincipalType, resp.TokenRequesterPrincipalName = "User", "ANONYMOUS"
	resp.IssueTimestamp, resp.ExpiryTimestamp, resp.MaxTimestamp = -1, -1, -1
	return now(req, resp)
}

// renewDelegationToken serves RenewDelegationToken v1–v2.
func (h *Handlers) renewDelegationToken(req *wire.Request, _ *kmsg.RenewDelegationTokenRequest) wire.Reply {
	resp := kmsg.NewPtrRenewDelegationTokenResponse()
	resp.ErrorCode, resp.ExpiryTimestamp = noTokens, -1
	return now(req, resp)
}

// expireDelegationToken serves ExpireDelegationToken v1–v2.
func (h *Handlers) expireDelegationToken(req *wire.Request, _ *kmsg.ExpireDelegationTokenRequest) wire.Reply {
	resp := kmsg.NewPtrExpireDelegationTokenResponse()
	resp.ErrorCode, resp.ExpiryTimestamp = noTokens, -1
	return now(req, resp)
}

// describeDelegationToken serves DescribeDelegationToken v1–v3.
func (h *Handlers) describeDelegationToken(req *wire.Request, _ *kmsg.DescribeDelegationTokenRequest) wire.Reply {
	resp := kmsg.NewPtrDescribeDelegationTokenResponse()
	resp.ErrorCode = noTokens
	return now(req, resp)
}
