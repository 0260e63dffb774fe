package owner

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

// generation is the content of the object <cluster id>/owner/<number>. The controller creates the next one before each
// checkpoint, so a generation that the metadata lacks reveals a clone writing to the same bucket. It is stored as JSON
// so that operators can read it. Either Token or Adoption is set.
type generation struct {
	number uint64

	Token     string    `json:"token,omitempty"` // random id in hexadecimal, also recorded in the metadata
	Adoption  *adoption `json:"adoption,omitempty"`
	Writer    string    `json:"writer"`
	WrittenAt int64     `json:"written_at"` // Unix milliseconds
}

// adoption is an operator's decision that the bucket belongs to one copy of the metadata.
type adoption struct {
	// Checkpoint is the key of the newest checkpoint recorded in the adopting metadata.
	Checkpoint string `json:"checkpoint"`
	// Found lists the keys of the checkpoints in the bucket at the adoption. The adoption does not cover later
	// checkpoints.
	Found []string `json:"found"`
	// Ahead is true if another copy of the metadata had written to the bucket.
	Ahead bool `json:"ahead"`
}

const (
	numberDigits = 20
	// maxGenerationBytes limits how much of a generation object is read. Even one with an adoption is far smaller.
	maxGenerationBytes = 1 << 20
	// keptObjects is the minimum number of generations kept in the bucket. Older ones are deleted once there are twice as
	// many.
	keptObjects = 4
)

func generationPrefix(cluster kafka.UUID) string { return cluster.Hex() + "/owner/" }

func generationKey(cluster kafka.UUID, number uint64) string {
	return fmt.Sprintf("%s%0*d", generationPrefix(cluster), numberDigits, number)
}

// listed is a generation object found in a listing, with the number parsed from its key.
type listed struct {
	number uint64
	objectstore.ObjectInfo
}

// listGenerations returns the generations in the bucket whose number is at least from, oldest first.
func listGenerations(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID, from uint64) (
	all []listed, err error,
) {
	prefix, after := generationPrefix(cluster), ""
	if from > 0 {
		after = generationKey(cluster, from-1)
	}
	err = bucket.List(ctx, prefix, after, func(object objectstore.ObjectInfo) error {
		name := strings.TrimPrefix(object.Key, prefix)
		if number, err := strconv.ParseUint(name, 10, 64); err == nil && len(name) == numberDigits {
			all = append(all, listed{number, object})
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list the generations of cluster %s: %w", cluster.Hex(), err)
	}
	return all, nil
}

// readGeneration reads a generation. For a corrupt object, the result has neither a token nor an adoption.
func readGeneration(ctx context.Context, bucket objectstore.Bucket, object listed) (*generation, error) {
	data := make([]byte, min(object.Size, maxGenerationBytes))
	switch _, err := bucket.Get(ctx, object.Key, 0, data); {
	case errors.Is(err, objectstore.ErrNotFound):
		return nil, errChanged
	case err != nil:
		return nil, fmt.Errorf("read generation %d: %w", object.number, err)
	}
	read := &generation{number: object.number}
	if json.Unmarshal(data, read) != nil {
		read = &generation{number: object.number}
	}
	return read, nil
}

// create writes the generation to the bucket unless one with its number exists, and reports whether it did.
func (g *generation) create(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) (bool, error) {
	data, err := json.Marshal(g)
	if err != nil {
		return false, err
	}
	created, err := bucket.PutIfAbsent(ctx, generationKey(cluster, g.number), append(data, '\n'))
	if err != nil {
		return false, fmt.Errorf("write generation %d: %w", g.number, err)
	}
	return created, nil
}

// adoptedKey returns the key of the object that holds the time of the last adoption, in Unix milliseconds. That object
// remains after the adoption's generation has been deleted.
func adoptedKey(cluster kafka.UUID) string { return generationPrefix(cluster) + "adopted" }

func writeAdoptedAt(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID, now time.Time) error {
	text := fmt.Sprintf("%0*d", numberDigits, now.UnixMilli())
	return bucket.Put(ctx, adoptedKey(cluster), strings.NewReader(text), numberDigits, objectstore.PutOptions{})
}

// readAdoptedAt returns the time of the last adoption in Unix milliseconds, or 0 if there was none or its record is
// corrupt.
func readAdoptedAt(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) (int64, error) {
	data := make([]byte, numberDigits)
	_, err := bucket.Get(ctx, adoptedKey(cluster), 0, data)
	if err != nil && !errors.Is(err, objectstore.ErrNotFound) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return 0, fmt.Errorf("read the time of the last adoption: %w", err)
	}
	at, _ := strconv.ParseInt(string(data), 10, 64)
	return at, nil
}

// origin describes the writer of the generation.
func (g *generation) origin() string {
	if g.Writer == "" {
		return fmt.Sprintf("generation %d has an unknown writer", g.number)
	}
	return fmt.Sprintf("%s wrote generation %d at %s", g.Writer, g.number,
		time.UnixMilli(g.WrittenAt).UTC().Format(time.RFC3339))
}

// token returns the generation's parsed token, or zero if it is missing or invalid.
func (g *generation) token() kafka.UUID {
	token, err := checkpoint.ParseClusterID(g.Token)
	if err != nil {
		return kafka.UUID{}
	}
	return token
}

// standing classifies a generation in the bucket by comparing it with the generations recorded in the metadata.
type standing int

const (
	ours standing = iota
	foreign
	forgotten // older than every generation in the metadata
)

// standingIn classifies g against known, the generations recorded in the metadata. A corrupt object counts as the
// cluster's own if known contains its number.
func (g *generation) standingIn(known []command.Generation) standing {
	for _, own := range known {
		if own.Number == g.number && (own.Token == g.token() || g.token().IsZero()) {
			return ours
		}
	}
	if len(known) == command.KeptGenerations && g.number < known[0].Number {
		return forgotten
	}
	return foreign
}

// nextNumber returns the next generation number: one more than the highest in the metadata (known) or the bucket
// (objects).
func nextNumber(known []command.Generation, objects []listed) uint64 {
	var number uint64
	if len(known) > 0 {
		number = known[len(known)-1].Number
	}
	if len(objects) > 0 {
		number = max(number, objects[len(objects)-1].number)
	}
	return number + 1
}
