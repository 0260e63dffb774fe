// Package remote contains the code shared by the back ends of HTTP object stores: the transport, request bodies that
// report their progress, credential renewal, and error classification. Client combines these for a back end that uses
// no vendor SDK. The package implements no service's protocol.
package remote
