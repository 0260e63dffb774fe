package settings

// The settings for a new cluster in a prefix that has another cluster's records.
const (
	RefuseOccupied = Prefix + "tier.refuse.occupied.prefix"
	OtherClusters  = Prefix + "tier.other.clusters"
)
