package main

import (
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/ulule/limiter/v3"
	"github.com/ulule/limiter/v3/drivers/middleware/stdlib"
	"github.com/ulule/limiter/v3/drivers/store/redis"
)

func newUlule(count int, period time.Duration) *limiter.Limiter {
	return limiter.New(must(redis.NewStore(client)), limiter.Rate{Limit: int64(count), Period: period})
}

func ululeLimit(count int, period time.Duration) hit {
	l := newUlule(count, period)
	return func(key string) (bool, error) {
		state, err := l.Get(ctx, key)
		return !state.Reached, err
	}
}

func ululeAPI() {
	l := newUlule(10, long)
	type standing struct {
		remaining int64
		reached   bool
	}
	of := func(state limiter.Context, err error) standing {
		wantLeft(time.Until(time.Unix(must(state, err).Reset, 0)), long)
		return standing{state.Remaining, state.Reached}
	}

	want(of(l.Peek(ctx, "api")), standing{10, false})
	want(of(l.Increment(ctx, "api", 4)), standing{6, false})
	want(of(l.Get(ctx, "api")), standing{5, false})
	want(of(l.Peek(ctx, "api")), standing{5, false})
	want(of(l.Increment(ctx, "api", -2)), standing{7, false})
	want(of(l.Increment(ctx, "api", 7)), standing{0, false})
	want(of(l.Get(ctx, "api")), standing{0, true})
	want(of(l.Peek(ctx, "api")), standing{0, true})
	want(of(l.Reset(ctx, "api")), standing{10, false})
	want(of(l.Get(ctx, "api")), standing{9, false})

	handler := stdlib.NewMiddleware(newUlule(2, long)).Handler(http.NotFoundHandler())
	for _, status := range []int{http.StatusNotFound, http.StatusNotFound, http.StatusTooManyRequests} {
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/", nil))
		want(response.Code, status)
	}
}
