package node

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/lifecycle"
)

func TestTheFirstStartAfterAnUpgradeKeepsTheRetentionOfALostLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files, databases := vfs.NewMem(), pebblevfs.NewMem()
		n := startMemoryNode(t, files, databases, "log.retention.hours=-1")
		if _, err := n.admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"remote.storage.enable": new("true")}, "t"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Minute) // for a checkpoint
		n.stopAll()

		// Remove what 0.8 did not store.
		options := BaseOptions(n.config, Dependencies{FS: files, PebbleFS: databases, Network: n.hosts.Host("broker")})
		parts := lifecycle.New(options.Logger)
		b, err := base.Open(t.Context(), parts, options)
		if err != nil {
			t.Fatal(err)
		}
		value, from := settings.KeptKeys("retention.ms")
		_, err = b.Meta.Propose(t.Context(), command.AlterConfigs{
			Resource: command.ResourceBroker, Name: image.DefaultsName, Ops: []command.ConfigOp{{Name: value}, {Name: from}},
		})
		err = errors.Join(err, b.State.Space(state.SpaceVerify).Delete([]byte(recordsDefaultsKey)), parts.Stop(t.Context()))
		if err != nil {
			t.Fatal(err)
		}

		b = startMemoryNode(t, files, databases).base
		if got, _ := b.Layers(b.Meta.Image()).Lookup("log.retention.ms"); got != "-1" {
			t.Errorf("log.retention.ms is %q, want -1", got)
		}
	})
}
