//go:build integration

package tiering_test

import (
	"testing"
)

func TestACrashAtAnyStepOfSealingLosesNothing(t *testing.T) { crashAtEachStep(t, sealing) }

func TestAnErrorAtAnyStepOfSealingIsGotOver(t *testing.T) { failAtEachStep(t, sealing) }

func TestACrashAtAnyStepLosesNothing(t *testing.T) { crashAtEachStep(t, plain) }

func TestAnErrorAtAnyStepIsGotOver(t *testing.T) { failAtEachStep(t, plain) }
