package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

var (
	ctx    = context.Background()
	url    = os.Getenv("CELLSERVER_URL")
	client = redis.NewClient(must(redis.ParseURL(url)))
)

// long is a period of which no token comes back during a run.
const long = 24 * time.Hour

// A hit makes one call against a limit.
type hit func(key string) (allowed bool, err error)

// A library is a limiter library as an application sets it up.
type library struct {
	limit func(count int, period time.Duration) hit
	api   func() // checks the rest of the library's functions
}

var libraries = map[string]library{
	"redis_rate":       {redisRateLimit, redisRateAPI},
	"ulule":            {ululeLimit, ululeAPI},
	"throttled":        throttledOn(goRedisStore),
	"throttled-redigo": throttledOn(redigoStore),
	"incr-expire":      {incrExpireLimit, incrExpireAPI},
}

func main() {
	log.SetFlags(log.Lshortfile)
	l, ok := libraries[os.Args[1]]
	if !ok {
		log.Fatal("no library ", os.Args[1])
	}

	three := l.limit(3, long)
	for call := 1; call <= 5; call++ {
		want(must(three("limit")), call <= 3)
	}
	want(must(three("other")), true)
	fmt.Println("ok limit")

	l.api()
	fmt.Println("ok api")

	twenty := l.limit(20, long)
	var allowed atomic.Int32
	var callers sync.WaitGroup
	for range 50 {
		callers.Go(func() {
			if must(twenty("concurrent")) {
				allowed.Add(1)
			}
		})
	}
	callers.Wait()
	want(allowed.Load(), 20)
	fmt.Println("ok concurrent")

	short := l.limit(2, time.Second)
	until(func() bool { return !must(short("expiry")) })
	until(func() bool { return must(short("expiry")) })
	fmt.Println("ok expiry")

	fmt.Println("restart")
	must(bufio.NewReader(os.Stdin).ReadString('\n'))
	until(func() bool { return client.Ping(ctx).Err() == nil })
	want(must(three("limit")), false)
	for call := 2; call <= 4; call++ {
		want(must(three("other")), call <= 3)
	}
	fmt.Println("ok kept")
}

// until waits for a condition. The test ends a program that waits too long.
func until(condition func() bool) {
	for !condition() {
		time.Sleep(20 * time.Millisecond)
	}
}

// fail ends the program, and names the line that called its caller.
func fail(reason ...any) {
	_ = log.Output(3, fmt.Sprint(reason...)) // there is nowhere else to report to
	os.Exit(1)
}

func must[T any](value T, err error) T {
	if err != nil {
		fail(err)
	}
	return value
}

func want[T comparable](got, wanted T) {
	if got != wanted {
		fail(fmt.Sprintf("got %+v, want %+v", got, wanted))
	}
}

// wantLeft checks what is left of a duration that began during this run.
func wantLeft(left, full time.Duration) {
	if left > full || left < full-time.Hour {
		fail(fmt.Sprintf("%v is left of %v", left, full))
	}
}
