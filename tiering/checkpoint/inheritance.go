package checkpoint

import (
	"fmt"
)

// writeInheritance writes the shard with the predecessors and the final deletions, if they have changed. They may be
// newer than the checkpoint's topics, so a topic can be listed as both deleted and final. A restore then keeps it.
func (w *Writer) writeInheritance(d *draft) (err error) {
	if w.options.Inheritance == nil {
		return nil
	}
	s := &shard{shardID: shardID{kind: shardOfInheritance}}
	if s.inheritance, err = w.options.Inheritance(); err != nil {
		return fmt.Errorf("read the predecessors and final deletions: %w", err)
	}
	return w.putShard(d, s)
}
