package config

import (
	"fmt"

	"headcount/internal/record"
)

// protectedMax keeps the set small, because it is in the cluster's document.
const protectedMax = 1000

// Protected is the segments that hold opt-outs.
type Protected struct {
	Titles record.Titles

	// Unstated says that the file leaves the key out. Then only a new cluster gets the Titles, and any other keeps its own.
	Unstated bool
}

func parseProtected(list []string) (Protected, error) {
	if len(list) > protectedMax {
		return Protected{}, fmt.Errorf("has %d titles: give at most %d", len(list), protectedMax)
	}
	for _, title := range list {
		if reason := record.CheckName([]byte(title)); reason != "" {
			return Protected{}, fmt.Errorf("has the title %.40q, which %s", title, reason)
		}
	}
	return Protected{Titles: record.TitlesOf(list...)}, nil
}
