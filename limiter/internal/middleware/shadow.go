package middleware

import (
	"github.com/cellserver/cellserver/internal/rule/caller"
	"github.com/cellserver/cellserver/limiter"
)

// inShadow returns a copy of the call for callers of its own, so that it changes nobody's real usage or ban.
func (c Call) inShadow() Call {
	return Call{
		Limits: allInShadow(c.Limits), Policies: allInShadow(c.Policies), Mixed: allInShadow(c.Mixed),
		ID: caller.ShadowPrefix + c.ID,
	}
}

func allInShadow[T limiter.LimitOrPolicy](list []T) []T {
	renamed := make([]T, len(list))
	for i, one := range list {
		renamed[i] = one
		switch one := any(one).(type) {
		case limiter.Limit:
			one.Key = shadowKey(one.Key)
			renamed[i] = any(one).(T)
		case limiter.Policy:
			one.Key = shadowKey(one.Key)
			renamed[i] = any(one).(T)
		case *limiter.Limit:
			renamed[i] = any(allInShadow([]limiter.Limit{*one})[0]).(T)
		case *limiter.Policy:
			renamed[i] = any(allInShadow([]limiter.Policy{*one})[0]).(T)
		}
	}
	return renamed
}

// shadowKey leaves an empty Key empty, since that stands for the call's ID.
func shadowKey(key string) string {
	if key == "" {
		return ""
	}
	return caller.ShadowPrefix + key
}
