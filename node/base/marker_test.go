package base

import (
	"testing"
	"testing/synctest"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/node/config"
)

func TestOtherListenersAndRestoredACLsCloseTheImagesPorts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := disks{files: vfs.NewMem(), databases: pebblevfs.NewCrashableMem()}
		for _, start := range []struct {
			name                  string
			imagePorts, restoring bool
			want                  string
		}{
			{"a restore without ACLs", true, true, config.ImagePortsMark},
			{"other listeners", false, false, ""},
			{"ACLs that were created through these ports", true, false, config.ImagePortsMark},
			{"a restore with ACLs", true, true, ""},
		} {
			node, err := d.open(t, kafka.UUID{}, func(o *Options) {
				o.Config.ImagePorts, o.Restoring, o.Config.Authorization.Enabled = start.imagePorts, start.restoring, true
			})
			if err != nil {
				t.Fatal(err)
			}
			node.propose(t, command.AlterACLs{Add: []access.ACL{{
				Resource: access.Resource{Type: access.Topic, Name: "t"}, Pattern: access.Literal,
				Principal: access.Everybody, Host: access.Wildcard, Operation: access.Read, Permission: access.Deny,
			}}})
			node.stop(t)
			if got, err := vfs.ReadFile(d.files, "metadata/"+config.MarkerName); err != nil || string(got) != start.want {
				t.Errorf("%s: the marker has %q, want %q: %v", start.name, got, start.want, err)
			}
		}
	})
}
