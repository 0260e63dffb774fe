package view

// PathRestore is the path of the [RestorePreview].
const PathRestore = "/api/v1/restore"

// RestorePreview describes what `firn restore` would recover if all disks were lost now.
type RestorePreview struct {
	Checkpoints []RestoreCheckpoint `json:"checkpoints"` // newest first
	Impossible  string              `json:"impossible"`  // why a restore is impossible; empty if it is possible
	// The `firn restore` command to run on the responding node's machine, without credentials. Add `--config` if the node
	// has a configuration file.
	Command   string         `json:"command"`
	Lost      int64          `json:"lost,string"` // sum of `lost` over all pages; -1 if one is unknown
	Page      Page           `json:"page"`
	Topics    []RestoreTopic `json:"topics"` // unknown losses first, then the largest
	GroupPage Page           `json:"group_page"`
	Groups    []RestoreGroup `json:"groups"`
	Silent    []int32        `json:"silent"` // brokers that did not respond: more may be lost
	// When the last finished verification of all topics started; -1 if none is known. The preview itself checks the
	// names and sizes of all objects, but not their contents.
	VerifiedAt int64 `json:"verified_at"`
	Damaged    int   `json:"damaged_objects"`   // number of objects known to be missing or corrupt, over all pages
	Directory  bool  `json:"directory"`         // whether the bucket is a directory, which may be lost with the disks
	ReadAt     int64 `json:"read_at"`           // when the bucket was read; -1 in an estimate
	Unreadable int64 `json:"unreadable,string"` // sum of `unreadable` over all pages
	// The first 100 objects that a restore could not read, and partitions that could not be checked.
	Defects []RestoreDefect `json:"defects"`
	// True if `quick=true` resulted in an estimate from the metadata and the leaders. No object was read, so a restore may
	// lose more or fail, and `checkpoints` and `groups` are empty.
	Estimated bool `json:"estimated"`
	// The Kafka Streams applications whose state would be ahead of their input after `--rewind-groups complete`. Empty in
	// an estimate.
	ChangelogsAhead []RestoreChangelog `json:"changelogs_ahead"`
	// The restore point that a restore would use; omitted if it would not use the continuous backup.
	Point *RestorePoint `json:"point,omitempty"`
	// The records that a restore from the bucket would lose, in the whole cluster. Its state also reflects what the
	// preview has found in the bucket.
	Risk *Risk `json:"risk"`
}

// RestorePoint is the restore point of the continuous backup that a restore would use.
type RestorePoint struct {
	At int64 `json:"at"` // when the restore point was taken; an idle cluster takes no new ones
	// True if all partitions in the backup, and the committed offsets, would be restored exactly as of that instant. In an
	// estimate, it means only that the restore point is complete.
	Exact bool `json:"exact"`
	// The first 100 partitions that would differ from the restore point, in topics that the caller may describe. Empty in
	// an estimate.
	Inexact []RestoreInexact `json:"inexact"`
}

// RestoreInexact is a partition that would differ from the restore point.
type RestoreInexact struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Reason    string `json:"reason"`
}

// RestoreDefect is a problem with the objects of a partition.
type RestoreDefect struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Detail    string `json:"detail"`
}

// RestoreChangelog is a Kafka Streams application whose restored state would be ahead of its rewound input.
type RestoreChangelog struct {
	Group      string   `json:"group"`
	Changelogs []string `json:"changelog_topics"` // the changelog topics that would be ahead of the input
	Advice     string   `json:"advice"`           // what would go wrong, and what to do
}

// RestoreCheckpoint is a checkpoint in the bucket.
type RestoreCheckpoint struct {
	Key       string `json:"key"`        // name of its root object
	WrittenAt int64  `json:"written_at"` // -1 if it is corrupt
	Topics    int    `json:"topics"`     // number of topics in it
	Used      bool   `json:"used"`       // whether a restore would use this checkpoint
	Damaged   string `json:"damaged"`    // why it cannot be read; empty if it can
}

// RestoreTopic describes a topic after a restore.
type RestoreTopic struct {
	Name string `json:"name"`
	// What a restore would do to the topic: `restored`; `empty` if it is not tiered; `missing` if it is newer than the
	// checkpoint; `revived` if it was deleted after the checkpoint.
	Fate     string `json:"fate"`
	State    string `json:"state"`           // see `state` of a [Risk]; empty unless the fate is `restored`
	Offsets  int64  `json:"offsets,string"`  // number of offsets that would be restored
	Bytes    int64  `json:"bytes"`           // total size of the restored records
	Lost     int64  `json:"lost,string"`     // offsets that are only local, or unreadable; -1 if unknown
	LostFrom int64  `json:"lost_from"`       // timestamp of the oldest record that would be lost, or -1
	Damaged  int    `json:"damaged_objects"` // number of objects known to be missing or corrupt
	// Number of offsets in missing or corrupt objects, as far as the preview has found them.
	Unreadable int64 `json:"unreadable,string"`
}

// RestoreGroup is a group's committed offset before and after a restore.
type RestoreGroup struct {
	Group     string `json:"group"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed,string"` // current offset; -1 if there is none
	Restored  int64  `json:"restored,string"`  // offset after the restore; -1 if there is none
	MovedBack bool   `json:"moved_back"`       // whether the offset would be rewound to the end of the restored log
}
