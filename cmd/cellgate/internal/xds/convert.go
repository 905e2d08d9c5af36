package xds

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	rlsconfig "github.com/envoyproxy/go-control-plane/ratelimit/config/ratelimit/v3"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
)

// decode returns the resources in the order of their names, since servers send them in any.
func decode(resources []*anypb.Any) ([]*rlsconfig.RateLimitConfig, error) {
	configs := make([]*rlsconfig.RateLimitConfig, len(resources))
	for i, resource := range resources {
		configs[i] = &rlsconfig.RateLimitConfig{}
		if err := resource.UnmarshalTo(configs[i]); err != nil {
			return nil, fmt.Errorf("xDS resource %d: %w", i+1, err)
		}
	}
	slices.SortStableFunc(configs, func(a, b *rlsconfig.RateLimitConfig) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Domain, b.Domain))
	})
	return configs, nil
}

// convert returns a rule file for each resource, or all faults.
func convert(resources []*anypb.Any) ([]*rules.File, error) {
	configs, err := decode(resources)
	if err != nil {
		return nil, err
	}
	files, faults := make([]*rules.File, len(configs)), make([]error, len(configs))
	for i, config := range configs {
		files[i], faults[i] = rules.FromValue(cmp.Or(config.Name, config.Domain, "xDS resource"), object{
			"domain":      config.Domain,
			"descriptors": descriptorValues(config.Descriptors),
		})
	}
	if err := errors.Join(faults...); err != nil {
		return nil, err
	}
	return files, nil
}

// An object has the keys of a rule file.
type object = map[string]any

// put leaves out a zero value, which in a protocol buffer means that the field is not set.
func put[T comparable](o object, key string, value T) {
	if value != *new(T) {
		o[key] = value
	}
}

func descriptorValues(descriptors []*rlsconfig.RateLimitDescriptor) []any {
	values := make([]any, len(descriptors))
	for i, d := range descriptors {
		o := object{"key": d.Key}
		put(o, "value", d.Value)
		put(o, "shadow_mode", d.ShadowMode)
		put(o, "quota_mode", d.QuotaMode)
		put(o, "detailed_metric", d.DetailedMetric)
		if d.RateLimit != nil {
			o["rate_limit"] = policyValue(d.RateLimit)
		}
		if d.Metadata != nil {
			o["metadata"] = d.Metadata.AsMap()
		}
		if len(d.Descriptors) > 0 {
			o["descriptors"] = descriptorValues(d.Descriptors)
		}
		values[i] = o
	}
	return values
}

func policyValue(policy *rlsconfig.RateLimitPolicy) object {
	o := object{}
	put(o, "name", policy.Name)
	put(o, "unlimited", policy.Unlimited)
	if policy.Unit != rlsconfig.RateLimitUnit_UNKNOWN {
		o["unit"] = policy.Unit.String()
	}
	// Without a unit, the message may be there only to give a name to the rule in the metadata.
	if policy.RequestsPerUnit != 0 || !policy.Unlimited && o["unit"] != nil {
		o["requests_per_unit"] = int64(policy.RequestsPerUnit) // 0 refuses every request
	}
	var replaces []any
	for _, replaced := range policy.Replaces {
		replaces = append(replaces, object{"name": replaced.Name})
	}
	if replaces != nil {
		o["replaces"] = replaces
	}
	return o
}
