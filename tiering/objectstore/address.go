package objectstore

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"os"
)

// Address is what another program needs, besides credentials, to reach an S3 store.
type Address struct {
	Endpoint  string // empty for Amazon S3
	Region    string
	PathStyle bool
}

// AddressOf resolves a store's URL in this process's environment. It returns nil for a directory.
func AddressOf(ctx context.Context, storeURL string) (*Address, error) {
	location, err := url.Parse(storeURL)
	if err != nil {
		return nil, errors.New("the object store's URL is invalid") // err would quote it
	}
	if location.Scheme != "s3" && location.Scheme != schemeMinio {
		return nil, nil
	}
	cfg, err := parseS3URL(location)
	if err == nil && cfg.Scheme != schemeMinio {
		var found surroundings
		if found, err = loadAWS(ctx, cfg.Region, credentialClient()); err == nil {
			err = cfg.settle(found)
		}
	}
	if err != nil {
		return nil, err
	}
	return &Address{cfg.Endpoint, cmp.Or(cfg.Region, os.Getenv("AWS_REGION"), defaultRegion), cfg.PathStyle}, nil
}
