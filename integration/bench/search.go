//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/bench/report"
)

func (b *bench) searchScene(ctx context.Context, measure measureBeside) (report.Result, error) {
	const partitions = 4
	r, err := b.broker(ctx, firnOS)
	if err != nil {
		return report.Result{}, err
	}
	topic, err := b.topic(ctx, r, partitions, nil)
	if err != nil {
		return report.Result{}, err
	}
	if _, err := b.pileUp(ctx, r, topic, partitions, b.options.effort.historyBytes); err != nil {
		return report.Result{}, err
	}
	var read atomic.Int64
	stop := func() error { return nil }
	result, err := measure(r, heavy{
		start: func(context.Context, int64) error {
			searching, cancel := context.WithCancel(ctx)
			var searches errgroup.Group
			read.Store(0)
			searches.Go(func() error {
				for {
					if err := r.searchInVain(searching, topic, &read); err != nil {
						if searching.Err() != nil {
							return nil
						}
						return err
					}
				}
			})
			stop = func() error { cancel(); return searches.Wait() }
			return nil
		},
		progress: func(context.Context) (progress, error) { return progress{bytes: read.Load()}, nil },
		stop:     func(context.Context) error { return stop() },
	})
	return result, errors.Join(err, stop())
}

// searchInVain searches a whole topic for what it does not have, and counts the bytes that the broker reads.
func (r *running) searchInVain(ctx context.Context, topic string, read *atomic.Int64) error {
	url := "http://" + r.HTTP + view.PathMessages + "/" + topic + "?start=oldest&value=Svalbard"
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	var line view.MessagesUpdate
	for lines := json.NewDecoder(response.Body); line.End == ""; {
		before := line.Progress.Bytes
		if err := lines.Decode(&line); err != nil {
			return fmt.Errorf("a search, answered with %s: %w", response.Status, err)
		}
		read.Add(line.Progress.Bytes - before)
	}
	if line.End != view.EndDone {
		return fmt.Errorf("a search has ended by %s: %s", line.End, line.Error)
	}
	return nil
}
