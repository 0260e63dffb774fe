//go:build integration

package simulation

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/firnlog/firn/internal/settings"
)

// schemaLedger is what the schema registry has acknowledged.
type schemaLedger struct {
	hosts []string // with a registry listener

	mu     sync.Mutex // guards the fields below
	texts  map[int]string
	tried  map[string]time.Time // by subject and field: when it was first sent
	kept   []schemaChange       // registrations in subjects that nobody deletes
	purges []schemaChange       // permanent deletions of the only subject of an id
}

type keptSchema struct {
	subject string
	id      int
}

type schemaChange struct {
	keptSchema
	asked, acknowledged time.Time // acknowledged is zero after an error
}

// lostChange reports whether the record of a change may be in a lost range of the registry's topic. It needs mu.
func (m *model) lostChange(c schemaChange) bool {
	return slices.ContainsFunc(m.historiesOf(settings.RegistryTopic), func(h *history) bool {
		return h.anyLoss(func(l *loss) bool { return l.overlaps(c.asked, c.acknowledged) })
	})
}

// schemaRegistry registers, reads and deletes schemas through several brokers at once. One broker may have no listener.
func schemaRegistry(a *actor) {
	a.schemas.texts, a.schemas.tried = map[int]string{}, map[string]time.Time{}
	a.on(configuring, func(a *actor) {
		for _, n := range a.brokers()[a.random.IntN(2):] {
			n.settings = append(n.settings, "firn.registry.listener="+n.host()+":8081")
			a.schemas.hosts = append(a.schemas.hosts, n.host())
		}
	})
	for client := range 3 {
		a.work(func(a *actor) {
			for step := 0; !a.over(); step++ {
				name := fmt.Sprintf("c%d_%d", client, step)
				switch a.random.IntN(5) {
				case 0:
					a.registerAndPurge(name)
				case 1:
					a.registerAndKeep(fmt.Sprint("shared", a.random.IntN(8)))
				default:
					a.registerAndKeep(name)
				}
				time.Sleep(upTo(a.random, 3*a.session))
			}
		})
	}
}

func (a *actor) registryAt(host string) *sr.Client {
	options := []sr.ClientOpt{sr.URLs("http://" + host + ":8081"), sr.HTTPClient(&http.Client{
		Transport: &http.Transport{DisableKeepAlives: true, DialContext: a.dial}, Timeout: 30 * time.Second,
	})}
	if a.has("access-rules") {
		options = append(options, sr.BasicAuth(operatorName, operatorPassword))
	}
	client, err := sr.NewClient(options...)
	a.must("create a registry client", err)
	return client
}

func (a *actor) anyRegistry() *sr.Client { return a.registryAt(oneOf(a.random, a.schemas.hosts...)) }

// schemaWith returns a schema as the registry prints it. All of them are compatible with each other.
func schemaWith(field string) sr.Schema {
	return sr.Schema{Schema: `{"type":"record","name":"r","fields":[{"name":"` + field + `","type":"int","default":0}]}`}
}

func isNotFound(err error) bool {
	response, ok := errors.AsType[*sr.ResponseError](err)
	return ok && response.StatusCode == http.StatusNotFound
}

func (a *actor) register(subject, field string) (int, error) {
	id, err := a.anyRegistry().RegisterSchema(a.ended, subject, schemaWith(field), -1, -1)
	a.tracef("registered %s under %s as %d: %v", field, subject, id, err)
	if err == nil {
		a.noteSchema(id, schemaWith(field).Schema)
	}
	return id, err
}

// noteSchema checks that one id has one schema. No loss of records excuses a second one.
func (a *actor) noteSchema(id int, text string) {
	a.schemas.mu.Lock()
	defer a.schemas.mu.Unlock()
	if earlier, known := a.schemas.texts[id]; known && earlier != text {
		a.failf("id %d stands for both %s and %s", id, earlier, text)
	}
	a.schemas.texts[id] = text
}

// registerAndKeep also reads the schema back at once through any broker.
func (a *actor) registerAndKeep(field string) {
	subject := fmt.Sprint("kept-", a.random.IntN(3))
	a.schemas.mu.Lock()
	asked := cmp.Or(a.schemas.tried[subject+field], time.Now()) // a repeated registration writes nothing
	a.schemas.tried[subject+field] = asked
	a.schemas.mu.Unlock()
	id, err := a.register(subject, field)
	if err != nil {
		return
	}
	kept := schemaChange{keptSchema{subject, id}, asked, time.Now()}
	a.schemas.mu.Lock()
	a.schemas.kept = append(a.schemas.kept, kept)
	a.schemas.mu.Unlock()
	switch schema, err := a.anyRegistry().SchemaByID(a.ended, id); {
	case err == nil:
		a.noteSchema(id, schema.Schema)
	case isNotFound(err):
		time.Sleep(a.session) // the model may learn of an unclean election after the client
		a.suspectUnless("lost-schema", func() bool { return a.model.lostChange(kept) },
			"id %d was acknowledged, and is not found: %v", id, err)
	}
}

func (a *actor) registerAndPurge(name string) {
	id, err := a.register(name, name)
	if err != nil {
		return
	}
	purge := schemaChange{keptSchema: keptSchema{name, id}, asked: time.Now()}
	for _, how := range []sr.DeleteHow{sr.SoftDelete, sr.HardDelete} {
		if err == nil {
			_, err = a.anyRegistry().DeleteSubject(a.ended, name, how)
		}
	}
	a.tracef("deleted %s permanently: %v", name, err)
	if err == nil {
		purge.acknowledged = time.Now()
	}
	a.schemas.mu.Lock()
	defer a.schemas.mu.Unlock()
	a.schemas.purges = append(a.schemas.purges, purge)
}
