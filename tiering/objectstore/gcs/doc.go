// Package gcs is the back end for gs:// URLs: Google Cloud Storage, over its JSON API. Package open connects to stores
// through it, and the Iceberg catalog client gets its Google access tokens from FetchToken.
//
// It never sends a token from the environment to a host outside googleapis.com.
package gcs
