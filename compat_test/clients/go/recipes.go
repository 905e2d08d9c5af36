//go:build recipes

package main

// These imports keep the libraries that ../recipes uses in go.mod.
import (
	_ "github.com/go-redis/redis_rate/v10"
	_ "github.com/throttled/throttled/v2"
	_ "github.com/throttled/throttled/v2/store/memstore"
)
