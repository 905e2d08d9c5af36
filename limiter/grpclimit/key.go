package grpclimit

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/grpc/metadata"

	"github.com/cellserver/cellserver/limiter/internal/middleware"
)

// A KeyFunc identifies the caller, given a call's context and the full name of its method. The key
// may hold any bytes. If it is empty, the interceptor counts the call by ClientAddress{}.Key.
type KeyFunc func(ctx context.Context, method string) string

// Metadata returns a KeyFunc for a value in the incoming metadata. If the value is missing or
// empty, fallback gives the key; nil means ClientAddress{}.Key. No value can produce the key of a
// fallback.
//
// Of several values only the first counts, so adding values does not give a caller a new key. The
// key holds a hash of the value, to keep credentials out of the store. It is the same key that
// httplimit.Header makes of a header with that name and value, so "host" stands for the call's
// authority, in any case and without its port.
//
// A client that can invent values gets a new limit with each. Authenticate the first value before
// this interceptor, or limit by address as well.
func Metadata(name string, fallback KeyFunc) KeyFunc {
	if fallback == nil {
		fallback = ClientAddress{}.Key
	}
	name = strings.ToLower(name)
	field := name
	if name == "host" { // which gRPC takes out of the metadata
		field = ":authority"
	}
	return func(ctx context.Context, method string) string {
		value := ""
		if values := metadata.ValueFromIncomingContext(ctx, field); len(values) > 0 {
			value = values[0]
		}
		return middleware.FieldKey(name, value, func() string { return fallback(ctx, method) })
	}
}

// Method is a [KeyFunc] for the method's full name, such as "/grpc.health.v1.Health/Check". Only
// registered methods reach an interceptor, unless the server has a [grpc.UnknownServiceHandler]; its
// clients can invent any number of names.
func Method(_ context.Context, method string) string { return method }

// Join returns a KeyFunc that combines keys, as for a limit per caller and method. Two calls have
// the same key only if all their parts are equal.
func Join(keys ...KeyFunc) KeyFunc {
	keys = slices.Clone(keys)
	return func(ctx context.Context, method string) string {
		return middleware.JoinKeys(len(keys), func(i int) string { return keys[i](ctx, method) })
	}
}
