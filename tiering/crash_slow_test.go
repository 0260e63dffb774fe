//go:build integration

package tiering_test

import (
	"testing"
)

//suite:compat
func TestACrashAtAnyStepOfSealingLosesNothing(t *testing.T) { crashAtEachStep(t, sealing) }

//suite:compat
func TestAnErrorAtAnyStepOfSealingIsGotOver(t *testing.T) { failAtEachStep(t, sealing) }

//suite:compat
func TestACrashAtAnyStepLosesNothing(t *testing.T) { crashAtEachStep(t, plain) }

//suite:compat
func TestAnErrorAtAnyStepIsGotOver(t *testing.T) { failAtEachStep(t, plain) }
