package peers

// Vitals are how hard a node works, and how much room it has left. What it cannot measure is absent, never zero.
// They change all the time, so they are no part of a [GroupReport]: see [Report.GroupsSum].
type Vitals struct {
	WritesPerSecond float64      `json:"writesPerSecond"`  // that clients gave this node, and that it sent to the leaders
	Commit          *Latency     `json:"commit,omitempty"` // of the shards that it leads; nil: they have committed nothing lately
	Memory          MemoryUse    `json:"memory"`
	Disk            *DiskUse     `json:"disk,omitempty"`
	Postgres        *PostgresLag `json:"postgres,omitempty"` // nil: it leads no shard that is copied
}

// Latency is estimated from the buckets of a histogram.
type Latency struct {
	MedianMs float64 `json:"medianMs"`
	P99Ms    float64 `json:"p99Ms"`
}

// MemoryUse is a node's memory. Without a limit it has no budget either.
type MemoryUse struct {
	MembershipsBytes int64 `json:"membershipsBytes"`
	BudgetBytes      int64 `json:"budgetBytes,omitempty"`  // for the memberships
	ProcessBytes     int64 `json:"processBytes,omitempty"` // resident; only Linux tells
	LimitBytes       int64 `json:"limitBytes,omitempty"`   // for the process
}

// DiskUse is the file system of a node's data directory.
type DiskUse struct {
	FreeBytes int64 `json:"freeBytes"`
	SizeBytes int64 `json:"sizeBytes"`
}

// PostgresLag is what PostgreSQL has yet to get of the shards that a node leads.
type PostgresLag struct {
	Rows    int64 `json:"rows"`
	Seconds int64 `json:"seconds"` // for which the oldest has waited
}

// DiskRoom is what package diskroom judges a node's disk by. It is measured more often than [Vitals].
type DiskRoom struct {
	FreeBytes     int64 `json:"freeBytes"`
	SnapshotBytes int64 `json:"snapshotBytes"` // that one more snapshot of each replica would take
	Replicas      int   `json:"replicas"`
}
