// Package backup implements the continuous backup. Every few seconds the controller takes a restore point, and each
// broker uploads the new batches of all partitions that it leads as one backup object. The package also deletes these
// objects once their records are in remote segments, and reads them for a restore. Three rules isolate it:
//
//  1. Nothing serves records from backup objects. They are first converted to remote segments, or appended to a log.
//  2. Irreversible changes to a log wait until the newest restore point covers them (see Gate).
//  3. A stalled backup delays uploads and retention by at most a minute.
package backup
