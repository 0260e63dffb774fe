// Package attachments serves the routes that attach other clusters to a read replica and detach them. It also describes
// the attachments for the tier status, health checks and metrics. It does not read the attached buckets: the controller
// does, in tiering/attach.
package attachments
