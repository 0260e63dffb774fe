// Package azure is the backend for azure:// URLs. It stores objects as block blobs in Azure Blob Storage, using the
// REST API directly. Microsoft's SDK is used only to obtain Entra ID tokens. Package open uses this package.
//
// It sends those tokens and AZURE_STORAGE_SAS_TOKEN only to Azure's storage domains. The credentials in a connection
// string are used only for the endpoint that the string names.
package azure
