// Package azure is the backend for azure:// URLs. It stores objects as block blobs in Azure Blob Storage, using the
// REST API directly. Microsoft's SDK is used only to obtain Entra ID tokens. Package open uses this package.
//
// It never sends a token from the environment to a host outside Azure's storage domains.
package azure
