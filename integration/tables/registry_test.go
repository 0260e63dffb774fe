//go:build integration

package tables

import (
	"path/filepath"
	"testing"

	"github.com/firnlog/firn/integration/process"
)

func TestTablesHaveTheTypesOfRegistrySchemasAndEvolve(t *testing.T) {
	address := process.FreeAddress(t)
	s := withFirn(t, "firn.registry.listener="+address)
	s.env = append(s.env, "REGISTRY=http://"+address, "PYTHONPYCACHEPREFIX="+filepath.Join(icebergHome(t), "compiled"))
	for _, version := range []string{"1", "2"} {
		s.script("serializers.py", version)
		s.run(filepath.Join(icebergHome(t), "bin", "python"), must(filepath.Abs("iceberg/typed.py")), version)
	}
}
