// Package vfs is the file system interface for firn's data: FS and File. Its implementations include the real file
// system (OS), an in-memory one that a test can crash (Mem), and wrappers that inject faults (NewFaulty), report each
// call (NewLogging) or slow down syncs (NewSlowSync). A Region is a range of a file that another component keeps open.
// Storage, metastore and tiering use the package. It knows nothing of logs, and syncs only on request, except in
// WriteFileAtomic and MkdirAllDurable.
package vfs
