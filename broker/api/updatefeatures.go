package api

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/buildinfo"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// The values of UpgradeType in an UpdateFeatures request (KIP-584, KIP-778).
const (
	featureUpgrade         int8 = 1
	featureSafeDowngrade   int8 = 2
	featureUnsafeDowngrade int8 = 3
)

// updateFeatures serves UpdateFeatures v0–v2. If any update in the request is invalid, none is applied.
func (h *Handlers) updateFeatures(req *wire.Request, request *kmsg.UpdateFeaturesRequest) wire.Reply {
	who := whoOf(req.Conn)
	return later(req, func(ctx context.Context) kmsg.Response {
		ctx, cancel := within(ctx, request.TimeoutMillis)
		defer cancel()
		resp := kmsg.NewPtrUpdateFeaturesResponse()
		if resp.ErrorCode, resp.ErrorMessage = fail(h.setFeatures(ctx, who, request)); resp.ErrorCode != 0 {
			return resp
		}
		for _, update := range request.FeatureUpdates {
			none := kafka.None.Name()
			result := kmsg.NewUpdateFeaturesResponseResult()
			result.Feature, result.ErrorMessage = update.Feature, &none
			resp.Results = append(resp.Results, result)
		}
		return resp
	})
}

func (h *Handlers) setFeatures(ctx context.Context, who audit.Who, request *kmsg.UpdateFeaturesRequest) error {
	img := h.options.Metadata.Image()
	var changes []command.SetFeatureLevel
	for _, update := range request.FeatureUpdates {
		if request.Version == 0 {
			update.UpgradeType = featureUpgrade
			if update.AllowDowngrade {
				update.UpgradeType = featureSafeDowngrade
			}
		}
		current, err := h.checkFeature(img, update)
		if err != nil {
			return fmt.Errorf("no feature was updated: level %d of %s: %w", update.MaxVersionLevel, update.Feature, err)
		}
		if current != update.MaxVersionLevel {
			changes = append(changes, command.SetFeatureLevel{Name: update.Feature, Level: update.MaxVersionLevel})
		}
	}
	if request.ValidateOnly {
		return nil
	}
	for _, change := range changes {
		_, err := h.options.Metadata.Propose(ctx, change)
		h.auditChange(who, commitError(err), "feature level set", "feature", change.Name, "level", change.Level)
		if err != nil {
			return commitError(err)
		}
	}
	return nil
}

// checkFeature validates a feature update, and returns the feature's current level.
func (h *Handlers) checkFeature(img *image.Image, update kmsg.UpdateFeaturesRequestFeatureUpdate) (int16, error) {
	invalid := func(format string, args ...any) (int16, error) {
		return 0, fmt.Errorf(format+": %w", append(args, kafka.InvalidUpdateVersion)...)
	}
	name, level := update.Feature, update.MaxVersionLevel
	if update.UpgradeType < featureUpgrade || update.UpgradeType > featureUnsafeDowngrade {
		return invalid("unknown upgrade type %d", update.UpgradeType)
	}
	for _, fixed := range kafkaFeatures() {
		switch {
		case fixed.name != name:
		case level != fixed.max:
			return invalid("its level %d is fixed by the release and cannot be changed", fixed.max)
		default:
			return level, nil
		}
	}
	if err := h.knownByAll(img, name, level); err != nil {
		return 0, err
	}
	current := img.FeatureLevel(name)
	switch {
	case level < current && update.UpgradeType == featureUpgrade:
		return invalid("this is a downgrade from %d, but the request is for an upgrade", current)
	case level < current:
		return invalid("data stored since level %d would become unreadable", current)
	case level > current && update.UpgradeType != featureUpgrade:
		return invalid("this is an upgrade from %d, but the request is for a downgrade", current)
	case level > current:
		return current, h.options.Quorum.CheckLevel(name, level)
	}
	return current, nil
}

// knownByAll checks that this binary and all registered brokers support a feature level.
func (h *Handlers) knownByAll(img *image.Image, name string, level int16) error {
	at := slices.IndexFunc(h.options.Features, func(known command.FeatureRange) bool { return known.Name == name })
	if at < 0 {
		return fmt.Errorf("unknown feature: %w", kafka.InvalidUpdateVersion)
	}
	own := image.FeatureRange(h.options.Features[at])
	if level < own.Min || level > own.Max {
		return fmt.Errorf("release %s supports levels %d to %d: %w",
			buildinfo.Release, own.Min, own.Max, kafka.InvalidUpdateVersion)
	}
	for _, broker := range img.Brokers {
		known := image.FeatureRange{}
		if broker.ID == h.options.BrokerID { // a node that has always run standalone has registered without features
			known = own
		}
		for _, f := range broker.Features {
			if f.Name == name {
				known = f
			}
		}
		if level < known.Min || level > known.Max {
			return fmt.Errorf("broker %d supports levels %d to %d: upgrade it, or unregister it if it is permanently gone: %w",
				broker.ID, known.Min, known.Max, kafka.InvalidUpdateVersion)
		}
	}
	return nil
}
