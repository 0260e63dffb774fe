package gc

import (
	"testing"

	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
)

func TestAFormerControllerReportsNoWaitingGarbage(t *testing.T) {
	node := knows(1)
	node.term.Store(1)
	c := node.collector(1, objectstore.NewMemory())
	if _, err := c.round(t.Context()); err != nil || c.Status().Waits.Grace != 1 {
		t.Fatalf("as the controller: %+v, %v", c.Status(), err)
	}
	node.image = node.image.With(func(img *image.Image) { img.Controller = 2 })
	if _, err := c.round(t.Context()); err != nil || c.Status().Waits != (Waits{}) {
		t.Errorf("as a broker: %+v, %v", c.Status(), err)
	}
}
