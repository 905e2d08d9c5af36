package service

import (
	"context"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/metrics"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/settings"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/watch"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/xds"
	"github.com/cellserver/cellserver/limiter"
)

// A service is the parts of a running cellgate.
type service struct {
	*settings.Settings
	log     *slog.Logger
	metrics *metrics.Metrics
	health  *health
	gate    *gate.Gate
	limiter *limiter.Limiter
	loaded  loaded
}

// Run serves until ctx ends, and then drains: health checks fail, requests are still accepted for
// DrainDelay, and those in flight are answered. A signal on reload has rule files read again.
//
// It returns an error if it cannot start, or if a listener fails.
func Run(ctx context.Context, config *settings.Settings, log *slog.Logger, reload <-chan os.Signal) error {
	s := &service{Settings: config, log: log, metrics: metrics.New(config.Metrics)}
	s.health = newHealth(config, s.metrics)
	for _, ignored := range s.Ignored {
		log.Warn("ignoring a variable", "name", ignored.Name, "reason", ignored.Reason)
	}
	l, err := limiter.New(limiter.Config{
		URL: s.Store.URL, TLS: s.Store.TLS, Timeout: s.Store.Timeout,
		LocalShare: s.Store.LocalShare, DisableDenyCache: !s.Store.DenyCache, Logger: log, Observer: s.health,
	})
	if err != nil {
		return err
	}
	defer l.Close()
	s.limiter = l
	if err := s.storeMistake(0); err != nil {
		return err
	}
	var refusals *gate.RefusalLog
	if s.LogRefusals != settings.NoRefusals {
		refusals = &gate.RefusalLog{Handler: log.Handler(), Values: s.LogRefusals == settings.RefusalValues}
		defer refusals.Flush()
	}
	s.gate = gate.New(gate.Config{Limiter: l, Metrics: s.metrics, Log: log, Refusals: refusals, Options: Options(config)})

	var background sync.WaitGroup
	defer background.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	background.Go(func() { s.probeFailedMasters(ctx) })
	background.Go(func() { s.recheckPolicies(ctx) })
	if err := s.followRules(ctx, &background, reload); err != nil || ctx.Err() != nil {
		return err
	}
	if s.Store.URL == "" {
		log.Warn("there is no store, so limits hold for each instance alone; --store shares them")
	}

	servers, err := s.listen()
	if err != nil {
		return err
	}
	defer servers.shutdown()
	select {
	case err := <-servers.failed:
		return err
	case <-ctx.Done():
	}
	log.Info("draining", "delay", s.DrainDelay)
	s.health.drain()
	servers.http.SetKeepAlivesEnabled(false) // so that proxies move on to other instances
	time.Sleep(s.DrainDelay)
	return nil
}

// followRules loads the first rules, and starts a goroutine that loads later ones until ctx ends.
func (s *service) followRules(ctx context.Context, background *sync.WaitGroup, reload <-chan os.Signal) error {
	const mayRemove = true
	if s.Rules.XDS == nil {
		watcher := watch.New(s.Rules.Paths, s.Rules.IgnoreDotFiles)
		files, err := watcher.Read()
		if err := s.load(files, err, mayRemove); err != nil {
			return err
		}
		background.Go(func() {
			watcher.Run(ctx, reload, func(files []*rules.File, err error, isForced bool) { s.reload(files, err, isForced) })
		})
		return nil
	}

	first := make(chan struct{})
	loaded := sync.OnceFunc(func() { close(first) })
	background.Go(func() {
		xds.Subscribe(ctx, *s.Rules.XDS, s.log, func(files []*rules.File, err error) error {
			// A control plane sends whole resources, and only it can confirm that it means a removal.
			// Rules that are held back are acknowledged. Otherwise it would not send the old ones again to undo them.
			if err = s.reload(files, err, mayRemove); err == nil {
				loaded()
			}
			return err
		})
	})
	if !s.Rules.StartWithout {
		s.log.Info("waiting for the first rules", "xds", s.Rules.XDS.Address)
		select {
		case <-first:
		case <-ctx.Done():
		}
	}
	return nil
}

// Options returns the settings that bear on how each request is counted.
func Options(config *settings.Settings) gate.Options {
	return gate.Options{KeyPrefix: config.Store.KeyPrefix, Shadow: config.Answers.Shadow, Quota: config.Answers.Quota}
}

// Compile joins rule files, and applies the settings that change rules.
func Compile(files []*rules.File, config *settings.Settings) (*rules.Set, error) {
	set, err := rules.Compile(files, config.Rules.MergeDomains)
	if err == nil && config.Rules.CalendarMonths {
		err = set.UseCalendarMonths()
	}
	if err != nil {
		return nil, err
	}
	set.UseFailureMode(config.Store.OnFailure)
	return set, nil
}
