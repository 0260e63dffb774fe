package checkpoint

// draft holds the shard list of the checkpoint being built.
type draft struct {
	puts    *shardPuts
	refs    map[shardID]shardRef
	changed bool // whether refs differs from the last checkpoint
}

func newDraft(last *Root) *draft {
	return &draft{refs: last.refs()}
}

func (r *Root) refs() map[shardID]shardRef {
	refs := make(map[shardID]shardRef, len(r.shards))
	for _, ref := range r.shards {
		refs[ref.shardID] = ref
	}
	return refs
}

func (d *draft) take(ref shardRef) { d.refs[ref.shardID], d.changed = ref, true }

func (d *draft) drop(id shardID) {
	if _, existed := d.refs[id]; existed {
		delete(d.refs, id)
		d.changed = true
	}
}

// list returns the sorted shard references for the root.
func (d *draft) list() []shardRef {
	refs := make([]shardRef, 0, len(d.refs))
	for _, ref := range d.refs {
		refs = append(refs, ref)
	}
	sortRefs(refs)
	return refs
}

// putShard starts uploading s and adds it to the draft, unless it is unchanged since the last checkpoint. If s.omitted
// is true, it removes the shard from the draft instead.
func (w *Writer) putShard(d *draft, s *shard) error {
	if s.omitted() {
		d.drop(s.shardID)
		return nil
	}
	version := versionOfLevel12
	if s.kind == shardOfAccess {
		version = formatVersion
	}
	contents := s.append(nil, w.options.ClusterID)
	digest := digestOf(contents)
	if before, existed := d.refs[s.shardID]; existed && before.digest == digest {
		return nil
	}
	ref, err := d.puts.start(s.shardID, version, contents, digest)
	if err == nil {
		d.take(ref)
	}
	return err
}
