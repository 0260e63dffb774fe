package verify

import "context"

// compareMetadata is the first step of a verification of all topics. It does not need the bucket.
func (v *Verifier) compareMetadata(ctx context.Context) error {
	if at := v.Progress(); v.options.Compare == nil || at.Compared || len(at.Topics) > 0 {
		return nil
	}
	result, err := v.options.Compare(ctx)
	if err != nil {
		return err
	}
	if result != nil && len(result.Differing) > 0 {
		v.options.Logger.Error("nodes have different metadata", "differing", result.Differing,
			"compared", result.Compared, "kinds", result.Kinds, "index", result.Index)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if err := ctx.Err(); err != nil { // the progress may be that of another verification by now
		return err
	}
	v.progress.Metadata, v.progress.Compared = result, true
	v.save()
	return nil
}
