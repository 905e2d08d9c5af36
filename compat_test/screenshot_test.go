package compat_test

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"image/png"
	"math"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/chromium"
	"github.com/cellserver/cellserver/internal/realredis"
	"github.com/cellserver/cellserver/internal/testenv"
)

// TestScreenshot: a picture of the console can be taken while the server has calls. With CELLSERVER_SCREENSHOT=FILE, as make screenshot sets
// it, that takes five minutes and becomes the README's picture.
func TestScreenshot(t *testing.T) {
	path, lasts := os.Getenv("CELLSERVER_SCREENSHOT"), time.Second
	if path != "" {
		lasts = 5 * time.Minute
	}
	port := testenv.FreePort(t)
	p := start(t, "--shards", "2", "--metrics-port", fmt.Sprint(port), "--maxmemory", "256mb", "--appendonly", "yes")
	page := chromium.Open(t, realredis.Tool(t, "chromium"))
	page.Call("Emulation.setDeviceMetricsOverride", map[string]any{"width": 1080, "height": 1000, "deviceScaleFactor": 1, "mobile": false})
	page.Call("Page.navigate", map[string]any{"url": fmt.Sprintf("http://127.0.0.1:%d/", port)})

	client, random := goRedis(t, p, nil), rand.New(rand.NewPCG(1, 2))
	users := rand.NewZipf(random, 1.2, 20, 100_000)
	for began := time.Now(); time.Since(began) < lasts; time.Sleep(100 * time.Millisecond) {
		calls := 300 + 200*math.Sin(time.Since(began).Seconds()/40) + 60*random.Float64()
		pipeline := client.Pipeline()
		for range int(calls) {
			pipeline.Do(t.Context(), "CL.THROTTLE", fmt.Sprint("user:", 8000+users.Uint64()), 19, 60, 60)
		}
		if _, err := pipeline.Exec(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	picture, err := base64.StdEncoding.DecodeString(page.Call("Page.captureScreenshot", nil)["data"].(string))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := png.Decode(bytes.NewReader(picture)); err != nil {
		t.Fatal(err)
	}
	if path != "" {
		if err := os.WriteFile(path, picture, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
