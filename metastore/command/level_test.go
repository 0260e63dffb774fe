package command

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
)

func TestAnOperationAboveTheLevelIsRejectedWithTheCommandThatRaisesIt(t *testing.T) {
	err := NeedLevel("it", feature.Newest, feature.Lowest)
	if !errors.Is(err, kafka.UnsupportedVersion) || !strings.Contains(err.Error(), RaiseCommand(feature.Newest)) {
		t.Errorf("below the level: %v", err)
	}
	if err := NeedLevel("it", feature.Newest, feature.Newest); err != nil {
		t.Errorf("at the level: %v", err)
	}
}

// A node of the previous release stops at a command of a type that it lacks.
func TestExactlyTheTypesThatThePreviousReleaseLacksNeedTheNewestLevel(t *testing.T) {
	previous := [][2]int{ // inclusive ranges
		{1, 35}, {40, 48}, {51, 53}, {60, 62}, {70, 75}, {80, 82}, {90, 90}, {93, 93}, {96, 98}, {110, 111}, {120, 120},
	}
	for number, name := range typeNames() {
		known := name == "" || slices.ContainsFunc(previous, func(r [2]int) bool { return r[0] <= number && number <= r[1] })
		if level := newerTypes()[Type(number)]; known != (level == 0) || !known && level != feature.Newest {
			t.Errorf("%s needs level %d", name, level)
		}
	}
}
