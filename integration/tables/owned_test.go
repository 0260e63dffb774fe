//go:build integration

package tables

import (
	"path/filepath"
	"testing"
)

func TestIcebergTablesThatTheirOwnerHasCreatedAreFilled(t *testing.T) {
	s := withFirn(t)
	s.env = append(s.env, "PYTHONPYCACHEPREFIX="+filepath.Join(icebergHome(t), "compiled"))
	s.run(filepath.Join(icebergHome(t), "bin", "python"), must(filepath.Abs("iceberg/owned.py")))
}
