package registry

import (
	"cmp"

	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/internal/security/access"
)

func getConfig(r *request) (any, error) {
	return query(r.ctx, &r.Reader, func(state *registry.State) (registry.Config, error) {
		if r.flag("defaultToGlobal") {
			return r.visible(state.EffectiveConfig(r.subject)), nil
		}
		config, err := state.Config(r.subject)
		return r.visible(config), err
	})
}

func setConfig(r *request) (any, error) {
	var body struct {
		registry.Config
		// Compatibility is Config.Level, under the JSON name that PUT /config uses for it.
		Compatibility string `json:"compatibility,omitempty"`
	}
	if err := r.decode(&body); err != nil {
		return nil, err
	}
	// Authorize the target too: an alias redirects other callers' writes and deletions to it.
	if body.Alias != nil && *body.Alias != "" {
		target, err := registry.ParseSubject(*body.Alias)
		if err == nil {
			err = r.need(access.AlterConfigs, target)
		}
		if err != nil {
			return nil, err
		}
	}
	config := body.Config
	config.Level = cmp.Or(body.Compatibility, body.Level)
	result, err := r.write(registry.Change{Operation: registry.SetConfig, Config: config})
	body.Compatibility = result.Config.Level
	return body, err
}

func deleteConfig(r *request) (any, error) {
	result, err := r.write(registry.Change{Operation: registry.DeleteConfig})
	return r.visible(result.Config), err
}

type modeDocument struct {
	Mode string `json:"mode"`
}

func getMode(r *request) (any, error) {
	mode, err := query(r.ctx, &r.Reader, func(state *registry.State) (string, error) {
		if r.flag("defaultToGlobal") || r.readOnly() || registry.CheckContext(r.subject) != nil {
			return r.mode(state, r.subject), nil
		}
		return state.Mode(r.subject)
	})
	return modeDocument{mode}, err
}

func setMode(r *request) (any, error) {
	var body modeDocument
	if err := r.decode(&body); err != nil {
		return nil, err
	}
	change := registry.Change{Operation: registry.SetMode, Mode: body.Mode, Force: r.flag("force")}
	result, err := r.write(change)
	return modeDocument{result.Mode}, err
}

func deleteMode(r *request) (any, error) {
	result, err := r.write(registry.Change{Operation: registry.DeleteMode})
	return modeDocument{result.Mode}, err
}
