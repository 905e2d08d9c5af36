package service

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"strings"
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
	inUse   *rules.Set // only for the goroutine that loads rules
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
	if err := s.checkStore(l); err != nil {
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
	background.Go(func() { s.probeFailedMasters(ctx, l) })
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

// load applies the result of reading rules, unless it is an error or they do not compile. Without mayRemove,
// it also rejects rules that would leave a domain without limits, as a file that is cut off does.
func (s *service) load(files []*rules.File, err error, mayRemove bool) error {
	if err != nil {
		return err
	}
	set, err := Compile(files, s.Settings)
	if err != nil {
		return err
	}
	for rule := range set.Rules() {
		if rule.Named != nil && s.Store.URL == "" {
			return fmt.Errorf("%s: the rule names a policy, which only a store has; give --store", rule.Position)
		}
	}
	if !mayRemove {
		if removals := s.inUse.Removals(set); removals != nil {
			return fmt.Errorf("they would remove %s. If that is a mistake, fix the files before the next restart, which would apply them. "+
				"To apply them now, send SIGHUP to each cellgate", strings.Join(removals, ", "))
		}
	}
	for _, warning := range set.Warnings {
		s.log.Warn("check the rules", "warning", warning)
	}
	domains := set.Domains()
	if len(domains) == 0 {
		s.log.Warn("there are no rules, so every request passes")
	}
	s.inUse = set
	s.gate.SetRules(set)
	s.health.setHasRules(len(domains) > 0)
	s.metrics.Loaded(set)
	s.log.Info("loaded the rules", "domains", len(domains))
	return nil
}

// reload is load for a running service, which reports faults and goes on.
func (s *service) reload(files []*rules.File, err error, mayRemove bool) error {
	if err = s.load(files, err, mayRemove); err != nil {
		for fault := range strings.SplitSeq(err.Error(), "\n") {
			s.log.Error("rejected the new rules; the old ones stay", "error", fault)
		}
		s.metrics.Rejected()
	}
	return err
}
