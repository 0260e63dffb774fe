package tables

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/duplex"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// LocateCall tells the node what a job has found under its table's name. It fails if the topic's table is somewhere
// else, and otherwise records the location. The export process calls it for each load, creation and commit.
const LocateCall duplex.Method[Located, struct{}] = 14

// RelocateAdvice says how to leave a table's recorded location.
const RelocateAdvice = "set " + settings.ExportRelocate + "=true on the topic to start the table again from the " +
	"records that the topic still has"

// Located is the request of LocateCall.
type Located struct {
	Job JobID
	// Found has no Location and UUID if there is no table.
	Found settings.TableLocation
	// Writes is true if the table has rows of the job's topic, or is about to get some.
	Writes bool
}

// writer identifies this cluster, which a restore changes, and its object store, which a copy changes.
func (c Config) writer(img *image.Image) string {
	store, _ := storeurl.Parse(c.Store)
	return strings.TrimSpace(img.ClusterID.Hex() + " " + store.Location() + " " + store.Endpoint())
}

func isDirectory(url string) bool { return strings.HasPrefix(locationOf(url), storeurl.File+":") }

func locationOf(url string) string {
	parsed, _ := storeurl.Parse(url) // an empty or invalid URL has no location
	return parsed.Location()
}

// formerWarehouse returns the URL of the warehouse in which a topic's table stays although the broker has another one,
// or "". Only the table's last writer follows it there: a copy of a cluster may have got its own warehouse in order to
// leave the original's tables alone. If the object store is a directory, a clone of the machine looks like the writer.
func (c Config) formerWarehouse(img *image.Image, topic image.TopicInfo, table string) string {
	known, _ := settings.LocationsOf(topic.Configs).Current(table)
	known.Warehouse = storeurl.Stored(known.Warehouse)
	if settings.Relocates(topic.Configs) || c.Catalog != "" || isDirectory(c.Store) && !isDirectory(known.Warehouse) ||
		known.Writer != c.writer(img) || locationOf(known.Warehouse) == locationOf(c.Warehouse) {
		return ""
	}
	return known.Warehouse
}

// shareHome reports whether two tables are in the same catalog, or in the same warehouse on the same server.
func shareHome(a, b settings.TableLocation) bool {
	first, _ := storeurl.Parse(storeurl.Stored(a.Warehouse))
	second, _ := storeurl.Parse(storeurl.Stored(b.Warehouse))
	return a.Catalog == b.Catalog && first.Location() == second.Location() && first.Endpoint() == second.Endpoint()
}

// checkLocation returns an error if found must not take the place of known, the recorded table. A table that was
// deleted may start again, but only where the broker's own settings lead.
func checkLocation(known, found settings.TableLocation, table Table, relocates bool) error {
	switch {
	case found.UUID == known.UUID:
	case table.FormerWarehouse != "":
		return fmt.Errorf("%s, in a former warehouse, was not found: %s", known, RelocateAdvice)
	case !relocates && !shareHome(known, found):
		return fmt.Errorf("the topic has %s, but the broker has another warehouse or catalog: correct %s and %s, or %s",
			known, settings.ExportWarehouse, settings.ExportCatalog, RelocateAdvice)
	}
	return nil
}

// locationOps returns the changes of a topic's overrides that record a table, or nil if it is already recorded. first
// is the location of the broker's warehouse before locations were recorded, or "".
func locationOps(overrides map[string]string, found settings.TableLocation, first func() string) []command.ConfigOp {
	list := settings.LocationsOf(overrides)
	known, recorded := list.Current(found.Table)
	if known == found {
		return nil
	}
	list = slices.DeleteFunc(list, func(l settings.TableLocation) bool {
		return l.Location == found.Location && (l.UUID == found.UUID || l.UUID == "" || shareHome(l, found))
	})
	if warehouse := first(); !recorded && warehouse != "" {
		earlier := warehouse + "/" + strings.ReplaceAll(found.Table, ".", "/")
		if earlier != found.Location {
			list = append(list, settings.TableLocation{Table: found.Table, Location: earlier})
		}
	}
	ops := []command.ConfigOp{{Name: settings.ExportLocations, Value: new(append(list, found).Encode())}}
	if recorded && known.UUID != found.UUID {
		ops = append(ops, command.ConfigOp{Name: settings.ExportRelocate})
	}
	return ops
}

// planLocation returns the command that records what a job has found. It has no Ops if there is nothing to record.
func (m *Manager) planLocation(table Table, located Located) (change command.AlterConfigs, _ error) {
	img, found := m.options.Image(), located.Found
	topic, exists := img.TopicInfoByID(table.TopicID)
	if !exists {
		return change, errWithdrawn
	}
	if known, recorded := settings.LocationsOf(topic.Configs).Current(table.Table); recorded {
		if err := checkLocation(known, found, table, settings.Relocates(topic.Configs)); err != nil {
			return change, err
		}
	}
	found.Table, found.Writer = table.Table, m.options.Config.writer(img)
	if located.Writes {
		change.Ops = locationOps(topic.Configs, found, m.options.FirstWarehouse)
	}
	change.Resource, change.Name = command.ResourceTopic, topic.Name
	return change, nil
}

func (m *Manager) locate(ctx context.Context, located Located) (none struct{}, err error) {
	table, err := m.update(located.Job, nil)
	if err != nil {
		return none, err
	}
	if change, err := m.planLocation(table, located); err != nil || len(change.Ops) == 0 {
		return none, err
	}
	ctx, cancel := context.WithTimeout(ctx, pinTimeout)
	defer cancel()
	// The command replaces the whole list, so it must not be based on stale metadata.
	if err := m.options.CatchUp(ctx); err != nil {
		return none, fmt.Errorf("record the table's location: %w", err)
	}
	change, err := m.planLocation(table, located)
	if err != nil || len(change.Ops) == 0 {
		return none, err
	}
	if err := m.options.Propose(ctx, change); err != nil {
		return none, fmt.Errorf("record the table's location: %w", err)
	}
	return none, nil
}

// checkErased returns an error if the table that a job has erased is not the recorded one, which a confirmation would
// leave out of the receipt's unreached copies.
func (m *Manager) checkErased(table Table, uuid string) error {
	topic, _ := m.options.Image().TopicInfoByID(table.TopicID)
	known, recorded := settings.LocationsOf(topic.Configs).Current(table.Table)
	if recorded && known.UUID != uuid {
		return fmt.Errorf("the erasure waits until the export has replaced %s", known)
	}
	return nil
}
