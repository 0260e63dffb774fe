// Package importing tests, in fake time, how `firn import` and its Writer cope with outages, takeovers and quotas.
// Its scenarios need the build tag integration.
package importing
