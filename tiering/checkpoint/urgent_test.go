package checkpoint

import (
	"testing"
	"time"

	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

func (f *fleet) editACL(n int, edit func(*image.Image, access.ACL) *image.Image) {
	f.change(image.Delta{ACLsChanged: true}, func(img *image.Image) *image.Image { return edit(img, numberedACL(n)) })
}

func TestUrgentChangesAreInACheckpointAtOnce(t *testing.T) {
	alice := sampleAccess().access.Credentials[0]
	users := image.Delta{CredentialsChanged: []access.CredentialID{alice.ID()}}
	configure := func(name string) func(*fleet) {
		return func(f *fleet) {
			f.editEvents(func(topic *image.Topic, _ *image.Partition) { topic.Configs = map[string]string{name: "true"} })
		}
	}
	for name, test := range map[string]struct {
		change func(*fleet)
		want   int
	}{
		"a hold":          {configure(settings.Hold), 1},
		"another setting": {configure("preallocate"), 0},
		"a removed ACL":   {func(f *fleet) { f.editACL(1, withoutACL) }, 1},
		"a new denial":    {func(f *fleet) { f.editACL(2, (*image.Image).WithACL) }, 1},
		"a deleted user": {func(f *fleet) {
			f.change(users, func(img *image.Image) *image.Image { return img.WithoutCredential(alice.ID()) })
		}, 1},
		"a ceiling": {func(f *fleet) {
			f.editEvents(func(_ *image.Topic, p *image.Partition) { p.Tier.Ceiling = 5 })
		}, 1},
	} {
		inFleet(t, func(t *testing.T, f *fleet) {
			f.editACL(1, (*image.Image).WithACL)
			f.change(users, func(img *image.Image) *image.Image { return img.WithCredential(alice) })
			f.pass(soon)
			if got := f.checkpointsOf(func() { test.change(f) }); got != test.want {
				t.Errorf("%s has caused %d checkpoints, want %d", name, got, test.want)
			}
		})
	}
}

func TestAThousandACLsCauseFewCheckpoints(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.begin()
		for n := range 1000 {
			w.change(func(img *image.Image) (*image.Image, image.Delta) {
				return img.WithACL(numberedACL(n)), image.Delta{ACLsChanged: true}
			})
			w.pass(21 * time.Millisecond)
		}
		w.pass(urgentInterval)
		if written, acls := len(w.meta.recorded), len(w.read().Access.ACLs); written > 12 || acls != 1000 {
			t.Errorf("%d checkpoints were written, and the last has %d ACLs", written, acls)
		}
	})
}

func TestANewControllerWritesTheUrgentChangeThatItsPredecessorMissed(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.stop(1)
		f.editACL(1, (*image.Image).WithACL)
		f.elect(3)
		if len(f.read().Access.ACLs) != 1 {
			t.Error("the ACL is in no checkpoint")
		}
	})
}
