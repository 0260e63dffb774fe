//go:build integration

package tables

import (
	"path/filepath"
	"testing"
)

// retyped runs iceberg/retyped.py in a Python environment.
func (s *site) retyped(home string, args ...string) {
	s.Helper()
	s.env = append(s.env, "PYTHONPYCACHEPREFIX="+filepath.Join(home, "compiled"))
	s.run(filepath.Join(home, "bin", "python"), append([]string{must(filepath.Abs("iceberg/retyped.py"))}, args...)...)
}

func TestDuckDBAndPyIcebergReadBeforeAndAfterAChangeOfType(t *testing.T) {
	withFirn(t).retyped(icebergHome(t), "others")
}
