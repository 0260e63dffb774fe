package view

// PathRestore answers GET with a RestorePreview. ?topic=NAME, which may be repeated, limits it to topics. Topics are
// paged by ?search=, ?page= and ?size=, groups by ?group_page=.
const PathRestore = "/api/v1/restore"

// RestorePreview is what `firn restore` would bring back if all disks were lost at this moment.
type RestorePreview struct {
	Checkpoints []RestoreCheckpoint `json:"checkpoints"` // the newest first
	Impossible  string              `json:"impossible"`  // why nothing can be restored; empty if it can
	Command     string              `json:"command"`     // for a shell; without credentials
	Lost        int64               `json:"lost,string"` // offsets that would not come back, over all pages
	Page        Page                `json:"page"`
	Topics      []RestoreTopic      `json:"topics"` // those that would lose most first
	GroupPage   Page                `json:"group_page"`
	Groups      []RestoreGroup      `json:"groups"`
	Silent      []int32             `json:"silent"` // brokers that have not answered: more may be lost
}

// RestoreCheckpoint is a checkpoint in the bucket.
type RestoreCheckpoint struct {
	Key       string `json:"key"`        // of its root; the newest first
	WrittenAt int64  `json:"written_at"` // −1 if it is damaged
	Topics    int    `json:"topics"`     // how many it has
	Used      bool   `json:"used"`       // a restore would begin with this one
	Damaged   string `json:"damaged"`    // why it cannot be read; empty if it can
}

// RestoreTopic is a topic as it would come back: empty if it is not tiered, missing if it is newer than the checkpoint,
// revived if it was deleted since.
type RestoreTopic struct {
	Name     string `json:"name"`
	Fate     string `json:"fate"`            // `restored`, `empty`, `missing` or `revived`
	Offsets  int64  `json:"offsets,string"`  // that would come back
	Bytes    int64  `json:"bytes"`           // of these
	Lost     int64  `json:"lost,string"`     // offsets that are on disks only
	LostFrom int64  `json:"lost_from"`       // timestamp of the oldest of them
	Damaged  int    `json:"damaged_objects"` // that cannot be read
}

// RestoreGroup is an offset that a group would have.
type RestoreGroup struct {
	Group     string `json:"group"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed,string"` // at the moment; −1: nothing
	Restored  int64  `json:"restored,string"`  // afterwards; −1: nothing
	MovedBack bool   `json:"moved_back"`       // to the end of what comes back
}
