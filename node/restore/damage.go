package restore

import (
	"fmt"

	"github.com/firnlog/firn/tiering/convert"
	plan "github.com/firnlog/firn/tiering/restore"
)

// checkDamage returns an error if the plan depends on missing or corrupt objects. The operator must get a chance to
// repair them first: that is no longer possible once the restored cluster has continued without their records.
func checkDamage(planned *plan.Plan) error {
	if len(planned.LostShards) > 0 {
		return fmt.Errorf("every checkpoint of cluster %s has a missing or corrupt shard: `firn restore --dry-run` shows "+
			"what that costs; repair it and run the restore again, or add --allow-damaged", planned.Cluster.Hex())
	}
	if b := planned.Backup; b != nil && len(b.Damaged) > 0 {
		return fmt.Errorf("%w: %s: %s", convert.ErrDamaged, b.Damaged[0], backupAdvice)
	}
	count, first := 0, ""
	for i := range planned.Topics {
		topic := &planned.Topics[i]
		for j := range topic.Partitions {
			damaged := topic.Partitions[j].Damaged
			if count += len(damaged); first == "" && len(damaged) > 0 {
				first = fmt.Sprintf("%s-%d: %s", topic.Name, j, damaged[0])
			}
		}
	}
	if count == 0 {
		return nil
	}
	return fmt.Errorf("objects in the bucket are missing or corrupt (%d, the first in %s): `firn restore --dry-run` "+
		"lists them; repair them and run the restore again, or add --allow-damaged to restore without their records",
		count, first)
}
