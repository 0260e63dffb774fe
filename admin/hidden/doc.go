// Package hidden lists the records that retention or DeleteRecords has hidden, brings them back, or drops them. The
// routes of undo use it. It checks no permissions and writes no audit log, and it never removes records itself: the
// leader of a partition does, once they are due.
package hidden
