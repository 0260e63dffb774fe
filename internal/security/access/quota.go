package access

import (
	"math"
	"net/netip"
	"strconv"
	"strings"
)

// QuotaKey identifies the quantity that a quota limits. Its values are persisted and must not change.
type QuotaKey int8

// The quota keys. ConnectionCreationRate applies to IP addresses, and the others to users and client ids.
const (
	ProducerByteRate QuotaKey = iota + 1
	ConsumerByteRate
	RequestPercentage
	ControllerMutationRate
	ConnectionCreationRate
)

func (k QuotaKey) String() string {
	return nameOf(k, "producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate",
		"connection_creation_rate")
}

// ParseQuotaKey returns the key with the given Kafka name, such as producer_byte_rate, and whether it exists.
func ParseQuotaKey(text string) (QuotaKey, bool) {
	for key := ProducerByteRate; key <= ConnectionCreationRate; key++ {
		if key.String() == text {
			return key, true
		}
	}
	return 0, false
}

// NameKind indicates whether a component of a quota entity is absent, the default, or a specific name. Its values are
// persisted and must not change.
type NameKind uint8

// The kinds of names.
const (
	NoName      NameKind = iota // the entity does not have this component
	DefaultName                 // applies to all names without their own quota
	GivenName
)

// Name is one component of a quota entity: its user, client id or IP address.
type Name struct {
	Kind NameKind
	Text string // set if Kind is GivenName
}

// Default returns the Name that matches any user, client id or address without a quota of its own.
func Default() Name { return Name{Kind: DefaultName} }

// Named returns the Name of one specific user, client id or address.
func Named(text string) Name { return Name{Kind: GivenName, Text: text} }

// Entity is the subject of a quota: a user, a client id, both, or an IP address.
type Entity struct {
	User, ClientID, IP Name
}

// EntityTypes returns Kafka's names for the components of a quota entity.
func EntityTypes() [3]string { return [...]string{"user", "client-id", "ip"} }

// Names returns pointers to the entity's components, in the order of EntityTypes.
func (e *Entity) Names() [3]*Name { return [...]*Name{&e.User, &e.ClientID, &e.IP} }

func (e Entity) String() string {
	var parts []string
	for i, name := range e.Names() {
		switch name.Kind {
		case DefaultName:
			parts = append(parts, EntityTypes()[i]+"=<default>")
		case GivenName:
			parts = append(parts, EntityTypes()[i]+"="+name.Text)
		}
	}
	return strings.Join(parts, ",")
}

// Validate returns an error if the entity cannot have quotas.
func (e Entity) Validate() error {
	for i, name := range e.Names() {
		if name.Kind > GivenName || (name.Kind == GivenName) != (name.Text != "") || len(name.Text) > MaxNameBytes {
			return invalid("the %s of a quota must have 1 to %d bytes, or be the default", EntityTypes()[i], MaxNameBytes)
		}
	}
	switch {
	case e == Entity{}:
		return invalid("a quota requires a user, a client id or an ip")
	case e.IP.Kind != NoName && e != Entity{IP: e.IP}:
		return invalid("a quota for an ip cannot name a user or a client id")
	case e.IP.Kind == GivenName:
		if _, err := netip.ParseAddr(e.IP.Text); err != nil {
			return invalid("%q is not an IP address", e.IP.Text)
		}
	}
	return nil
}

// Quota is one limit of an entity. Each broker enforces it independently.
type Quota struct {
	Entity Entity
	Key    QuotaKey
	Value  float64 // 0 means no quota
}

func (q Quota) String() string {
	if q.Value == 0 {
		return "no " + q.Key.String() + " for " + q.Entity.String()
	}
	return q.Key.String() + "=" + strconv.FormatFloat(q.Value, 'f', -1, 64) + " for " + q.Entity.String()
}

// Validate returns an error if the quota's entity, key or value is invalid. A value of 0, which removes the quota, is
// valid.
func (q Quota) Validate() error {
	if err := q.Entity.Validate(); err != nil {
		return err
	}
	whole, most := true, float64(math.MaxInt64)
	switch q.Key {
	case ProducerByteRate, ConsumerByteRate:
	case RequestPercentage, ControllerMutationRate:
		whole, most = false, math.MaxFloat64
	case ConnectionCreationRate:
		most = math.MaxInt32
	default:
		return invalid("unknown quota key %d", q.Key)
	}
	switch {
	case (q.Key == ConnectionCreationRate) != (q.Entity.IP.Kind != NoName):
		return invalid("%s cannot have %s: an ip supports %s, and users and client ids support the other quotas",
			q.Entity, q.Key, ConnectionCreationRate)
	case math.IsNaN(q.Value) || q.Value < 0 || q.Value > most:
		return invalid("%s must be greater than 0 and at most %g, not %g", q.Key, most, q.Value)
	case whole && q.Value != math.Trunc(q.Value):
		return invalid("%s must be a whole number, not %g", q.Key, q.Value)
	}
	return nil
}
