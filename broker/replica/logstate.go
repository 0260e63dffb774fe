package replica

import "github.com/firnlog/firn/broker/storage"

// LogState holds the offsets and size of a partition's log on one broker, as clients see them. A value of −1 means
// unknown.
type LogState struct {
	LogStartOffset, LocalLogStartOffset int64
	HighWatermark, LastStableOffset     int64
	LogEndOffset                        int64
	Bytes                               int64 // size of the local segments
	UploadLagBytes                      int64 // size of the sealed segments that are not uploaded yet
}

// NoUploadLag can be passed to DescribeLog as remoteEnd, to leave UploadLagBytes at zero.
const NoUploadLag = -1

// DescribeLog returns the state of a log whose remote segments end at remoteEnd. It does not read the disk.
func DescribeLog(log *storage.Log, remoteEnd int64) LogState {
	// Lower offsets are read first, so that concurrent appends do not put them out of order.
	state := LogState{
		LogStartOffset: log.VisibleStartOffset(), LocalLogStartOffset: log.VisibleLocalStartOffset(),
		LastStableOffset: log.VisibleStableOffset(), HighWatermark: log.HighWatermark(), LogEndOffset: log.EndOffset(),
		Bytes: log.Size(),
	}
	if remoteEnd == NoUploadLag {
		return state
	}
	for _, segment := range log.Segments() {
		if segment.Sealed && segment.EndOffset > remoteEnd {
			state.UploadLagBytes += segment.Size
		}
	}
	return state
}

// UnknownLogState returns a state whose fields are all unknown.
func UnknownLogState() LogState { return LogState{-1, -1, -1, -1, -1, -1, -1} }
