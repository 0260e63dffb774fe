// Package attachments serves the routes that attach and detach other clusters, and describes the attachments for the
// tier status, health and metrics. It reads no bucket: the controller does that, in tiering/attach.
package attachments
